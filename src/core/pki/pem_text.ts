/** Characters per line of PEM (RFC 7468). */
const LINE = 64;

/**
 * Normalizes PEM text: drops everything outside the blocks, and makes line endings and widths
 * uniform. Two copies of the same certificate then compare equal and have the same digest.
 */
export function normalizePem(text: string): string {
  let out = "";
  for (
    const [, label, body] of text.matchAll(
      /-----BEGIN ([A-Z0-9 ]+)-----([A-Za-z0-9+/=\s]*)-----END \1-----/g,
    )
  ) {
    const base64 = body!.replace(/\s+/g, "");
    const lines = base64.match(new RegExp(`.{1,${LINE}}`, "g")) ?? [];
    out += `-----BEGIN ${label}-----\n${lines.join("\n")}\n-----END ${label}-----\n`;
  }
  return out;
}
