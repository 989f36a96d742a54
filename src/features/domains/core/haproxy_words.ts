/** Pieces of HAProxy's language that several parts of the configuration use. */

/** Wraps text in single quotes, inside which HAProxy treats only the quote itself as special. */
export const quoted = (text: string): string => `'${text.replace(/'/g, "'\\''")}'`;

/** The host without its first label, to look up wildcards: `example.com` for `a.example.com`. */
export const PARENT = "var(txn.host),field(2,.,0)";
