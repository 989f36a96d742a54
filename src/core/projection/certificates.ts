import { expirySentence } from "../pki/renewal_schedule.ts";
import { timeMs } from "../../model/meta.ts";
import { nodeName } from "../../model/nodes/node.ts";
import type { View } from "../../model/view.ts";

/** Maximum number of nodes to name in warnings. A final sentence says how many more there are. */
const MAX_NAMED = 5;

/**
 * One sentence for each node whose certificate has expired, or is overdue for renewal and expires
 * within 30 days; earliest expiry first.
 */
export function certificateWarnings(view: View, nowMs: number): string[] {
  const sentences = [...view.all("node")]
    .filter((node) => node.CertificateExpiry !== undefined)
    .map((node) => {
      const notAfterMs = timeMs(node.CertificateExpiry);
      // If the start of the validity period is unknown, the certificate is overdue only once it has
      // expired.
      const notBeforeMs = node.CertificateBegin === undefined
        ? notAfterMs
        : timeMs(node.CertificateBegin);
      return { name: nodeName(node), notBeforeMs, notAfterMs };
    })
    .sort((a, b) => a.notAfterMs - b.notAfterMs || (a.name < b.name ? -1 : 1))
    .flatMap(({ name, ...life }) => expirySentence(name, life, nowMs) ?? []);
  const more = sentences.length - MAX_NAMED;
  if (more <= 0) return sentences;
  return [...sentences.slice(0, MAX_NAMED), `and the certificates of ${more} other nodes`];
}
