const GAP = "\n[too long: the middle is left out]\n";

/** Limits a text to `maxChars`, and keeps its beginning and its end. */
export function withoutMiddle(text: string, maxChars: number): string {
  if (text.length <= maxChars) return text;
  const half = Math.floor((maxChars - GAP.length) / 2);
  return half > 0 ? text.slice(0, half) + GAP + text.slice(-half) : "";
}
