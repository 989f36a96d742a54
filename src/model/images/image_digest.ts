/** Shortens an image reference that has a digest, such as `web:1@sha256:…`. */

export const withoutDigest = (image: string): string => image.split("@", 1)[0]!;

/** Keeps 12 digits, as Docker does in its lists. */
export const withShortDigest = (image = ""): string => image.replace(/(@sha256:\w{12})\w+$/, "$1");
