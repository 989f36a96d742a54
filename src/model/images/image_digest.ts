/** Cuts an image reference that can have a digest, such as `web:1@sha256:…`. */

export const withoutDigest = (image: string): string => image.split("@", 1)[0]!;

/** The part after the `@`; undefined if the reference has none. */
export const digestIn = (image: string): string | undefined => image.split("@")[1];

/** Keeps 12 digits, as Docker does in its lists. */
export const withShortDigest = (image = ""): string => image.replace(/(@sha256:\w{12})\w+$/, "$1");
