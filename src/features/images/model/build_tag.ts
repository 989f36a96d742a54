/**
 * Concurrent builds can have the same image name. So each build has a private tag on its engine,
 * `TAG.fleet-build-RANDOM`. The registry stores a push of such a tag under `TAG`.
 */
const SUFFIX = /\.fleet-build-[0-9a-f]{8}$/;
const MAX_TAG_CHARS = 128;

/** `image` has a tag, and `random` is 8 hex digits. A tag without room for the suffix stays. */
export function withBuildTag(image: string, random: string): string {
  const own = `${image}.fleet-build-${random}`;
  return own.length - own.lastIndexOf(":") - 1 <= MAX_TAG_CHARS ? own : image;
}

/** Takes a tag or a whole image name. */
export const withoutBuildTag = (text: string): string => text.replace(SUFFIX, "");
