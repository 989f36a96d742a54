/** A suffix after a version's number, as in `2.0.0-rc.1` or `2.0beta`. */
const PRERELEASE = /\d(-[a-z]|\.?(alpha|beta|rc))/i;
const MAX_DIGITS = 20;

const sortKey = (tag: string): string =>
  tag.replace(/\d+/g, (digits) => digits.padStart(MAX_DIGITS, "0"));

/**
 * The highest version among `tags`, which all match `pattern`. Prereleases count only if the
 * pattern has such a suffix itself.
 */
export function highestTag(tags: readonly string[], pattern: string): string | undefined {
  // The fixed beginning can look like a prerelease: `s3-proxy-v*`.
  const from = Math.max(0, pattern.search(/[*?]|$/) - 1);
  const isEarly = (name: string): boolean => PRERELEASE.test(name.slice(from));
  const takesAll = isEarly(pattern.replace(/[*?]/g, "0"));
  return tags.filter((tag) => takesAll || !isEarly(tag))
    .map((tag) => ({ tag, key: sortKey(tag) }))
    .sort((a, b) => a.key < b.key ? -1 : 1).at(-1)?.tag;
}
