import { digestOf } from "@/src/base/digest.ts";
import type { ApiNode, ApiSwarm } from "@/src/client/api_types.ts";
import type { ProgressLine } from "../render/progress_state.ts";

/** Maximum number of node names shown on one line. */
const MAX_NAMES = 5;

/** Progress of a root CA rotation, one line per stage, as in Docker's client. */
export async function rotationLines(
  swarm: ApiSwarm,
  nodes: readonly ApiNode[],
): Promise<ProgressLine[]> {
  const root = swarm.TLSInfo?.TrustRoot ?? "";
  const behind = nodes.filter(({ Description }) =>
    Description?.TLSInfo?.CertIssuerPublicKey !== swarm.TLSInfo?.CertIssuerPublicKey ||
    Description?.TLSInfo?.CertIssuerSubject !== swarm.TLSInfo?.CertIssuerSubject
  );
  // During a rotation, all nodes still report the old root. So no node counts as trusting the new
  // root until the rotation ends.
  const trusted = swarm.RootRotationInProgress
    ? 0
    : nodes.filter((node) => node.Description?.TLSInfo?.TrustRoot === root).length;
  const line = (id: string, count: number): ProgressLine => ({
    id,
    text: `${count}/${nodes.length} nodes`,
    step: count,
    steps: nodes.length,
  });
  return [
    { id: "desired root digest", text: await digestOf(root) },
    line("rotated TLS certificates", nodes.length - behind.length),
    line("rotated CA certificates", trusted),
    // Always include this line: the display is redrawn in place, so its height must not change.
    { id: "waiting for", text: behind.length > 0 ? namesOf(behind) : "none" },
  ];
}

/**
 * Lists node names, adding the state of any node that is not ready. Such a node blocks the rotation
 * until it comes back or is removed.
 */
function namesOf(nodes: readonly ApiNode[]): string {
  const names = nodes.map(({ ID, Spec, Description, Status }) =>
    (Spec?.Name || Description?.Hostname || ID) +
    (Status?.State === "ready" ? "" : ` (${Status?.State})`)
  ).sort();
  const more = names.length - MAX_NAMES;
  return names.slice(0, MAX_NAMES).join(", ") + (more > 0 ? ` and ${more} more` : "");
}
