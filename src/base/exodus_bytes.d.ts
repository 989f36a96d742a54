/**
 * Types for the parts of @exodus/bytes that are used here. Its published types depend on Node.js
 * types that differ from the ones that Deno uses.
 */

/** The encoding that a byte-order mark names, or null without a mark. */
export function getBOMEncoding(bytes: Uint8Array): "utf-8" | "utf-16le" | "utf-16be" | null;
/** One character for each byte, with the same code. */
export function isomorphicDecode(bytes: Uint8Array): string;
/** @throws TypeError for a character above U+00FF */
export function isomorphicEncode(text: string): Uint8Array<ArrayBuffer>;
