/**
 * Decodes percent-encoded text. Returns the text unchanged if its encoding is invalid, for example
 * because a URL was truncated.
 */
export function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
