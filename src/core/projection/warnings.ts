import { Allocator } from "../allocator/allocator.ts";
import type { View } from "../../model/view.ts";
import { toleranceSentence } from "../../model/cluster/tolerance.ts";
import { renumberCommand } from "../../model/networks/renumbering.ts";
import { expirySentence } from "../pki/renewal_schedule.ts";
import { timeMs } from "../../model/meta.ts";
import { nodeName } from "../../model/nodes/node.ts";

/**
 * Maximum number of networks to name in warnings. A final sentence says how many more there are.
 */
const MAX_NAMED = 5;
/** How long the count of used addresses is cached: counting them needs a pass over all tasks. */
const COUNTED_FOR_MS = 10_000;

/** Reports problems of the cluster that its owner should see without having to ask for them. */
export interface Warnings {
  /**
   * Returns the warnings, without a `WARNING:` prefix. `voters` and `reachable` are the numbers of
   * voting and of reachable managers.
   */
  sentences(view: View, voters: number, reachable: number, nowMs: number): string[];
}

/** Finds the cluster's warnings, and remembers for 10 s which networks are nearly full. */
export function clusterWarnings(): Warnings {
  let counted: { sentences: string[]; untilMs: number } | undefined;
  return {
    sentences(view, voters, reachable, nowMs) {
      if (!counted || nowMs >= counted.untilMs) {
        counted = { sentences: networkWarnings(view), untilMs: nowMs + COUNTED_FOR_MS };
      }
      return [
        ...managerWarnings(voters, reachable),
        ...certificateWarnings(view, nowMs),
        ...counted.sentences,
      ];
    },
  };
}

/**
 * Warns if the number of managers is even, because the last manager adds no fault tolerance: four
 * managers tolerate one failure, the same as three. Docker only warns when there are exactly two.
 */
function managerWarnings(voters: number, reachable: number): string[] {
  return voters > 0 && voters % 2 === 0 ? [toleranceSentence(voters, reachable)] : [];
}

function networkWarnings(view: View): string[] {
  const allocator = new Allocator();
  allocator.resync(view);
  const sentences = allocator.nearlyFull(view).map(({ network, used, capacity }) =>
    `network ${network.Spec.Name} is running out of addresses: ${used} of ${capacity} are given out; ${
      renumberCommand(network.Spec.Name)
    } enlarges it`
  );
  const more = sentences.length - MAX_NAMED;
  if (more <= 0) return sentences;
  return [...sentences.slice(0, MAX_NAMED), `and ${more} other networks`];
}

/**
 * One sentence for each node whose certificate has expired, or is overdue for renewal and expires
 * within 30 days; earliest expiry first.
 */
function certificateWarnings(view: View, nowMs: number): string[] {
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
