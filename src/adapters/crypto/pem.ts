import { Buffer } from "node:buffer";

/** The longest text that is searched for PEM blocks; fleet's own texts are much shorter. */
const MAX_PEM_LENGTH = 65_536;
/** Maximum number of blocks to read from one text, such as a certificate with its chain. */
const MAX_BLOCKS = 8;

/** Encodes `bytes` as a PEM block with this label (RFC 7468). */
export function pem(label: string, bytes: Uint8Array): string {
  const base64 = Buffer.from(bytes).toString("base64").replace(/.{64}/g, "$&\n").trimEnd();
  return `-----BEGIN ${label}-----\n${base64}\n-----END ${label}-----\n`;
}

/**
 * Decodes the PEM blocks with this label, up to {@link MAX_BLOCKS}. Returns an empty list if there
 * are none or the text is too long.
 */
export function unpemAll(label: string, text: string): Uint8Array[] {
  if (text.length > MAX_PEM_LENGTH) return [];
  const [begin, end] = [`-----BEGIN ${label}-----`, `-----END ${label}-----`];
  const out: Uint8Array[] = [];
  let at = 0;
  while (out.length < MAX_BLOCKS) {
    const from = text.indexOf(begin, at);
    const to = from < 0 ? -1 : text.indexOf(end, from);
    if (to < 0) break;
    const body = text.slice(from + begin.length, to);
    if (/^[A-Za-z0-9+/\s]+={0,2}\s*$/.test(body)) {
      out.push(new Uint8Array(Buffer.from(body, "base64")));
    }
    at = to + end.length;
  }
  return out;
}
