import type { Cluster, Issuer } from "../../model/cluster/cluster.ts";
import { timeMs } from "../../model/meta.ts";
import type { Node } from "../../model/nodes/node.ts";
import { type Change, clusterOf, type View } from "../../model/view.ts";
import { formatJoinToken } from "./join_token.ts";
import { signingRoot } from "./roots.ts";

/** Maximum number of nodes that renew their certificates at the same time, as in SwarmKit. */
export const RENEWALS_AT_ONCE = 30;
/** How long a node has to report its new certificate before the leader asks it to renew again. */
const REPORT_TIMEOUT_MS = 10_000;

/** A node's progress in switching to a certificate from the target root CA. */
export type NodeRootState =
  /**
   * The node reports that it holds a certificate from the target root CA, and the newest
   * certificate issued to the node is also from that CA.
   */
  | "done"
  /**
   * The node has been asked to renew its certificate, or has been issued a new certificate and has
   * not reported it yet.
   */
  | "under-way"
  | "waiting"
  /** The node is not connected: it must come back or be removed. */
  | "away";

/** The issuer that every node's certificate must have. Undefined until a leader has recorded it. */
export function wantedIssuer(cluster: Cluster): Issuer | undefined {
  return signingRoot(cluster.RootCA).issuer;
}

export function nodeRootState(node: Node, wanted: Issuer, nowMs: number): NodeRootState {
  const told = node.Description?.TLSInfo;
  const holds = told?.CertIssuerPublicKey === wanted.PublicKey &&
    told.CertIssuerSubject === wanted.Subject;
  const issued = (node.CertificateIssuer ?? told?.CertIssuerPublicKey) === wanted.PublicKey;
  if (holds && issued) return "done";
  if (node.Status.State !== "ready") return "away";
  if (node.RenewCertificate) return "under-way";
  return issued && nowMs < reportDue(node) ? "under-way" : "waiting";
}

/**
 * True if the node is down and can only come back by joining the cluster again. This applies to a
 * node that left. It also applies to the managers that were dropped when the cluster was recovered
 * from a single manager's data.
 */
function hasLeft({ HostnameReleased, MayReturn, Status }: Node): boolean {
  return HostnameReleased === true && !MayReturn && Status.State === "down";
}

function reportDue(node: Node): number {
  return timeMs(node.UpdatedAt) + REPORT_TIMEOUT_MS;
}

export interface RotationTools {
  caDigest(caPem: string): string;
  /** The issuer that appears in certificates signed by this root. */
  issuerOf(caPem: string): Issuer;
  randomBytes(n: number): Uint8Array;
}

/**
 * Takes the next step of a root rotation: asks some nodes to renew or, once every node has a
 * certificate from the new root, ends the rotation. All state is in the store, so any leader can
 * continue. After a cancelled rotation, nodes that have already switched to the new root are
 * switched back.
 */
export function rotateRoot(
  view: View,
  nowMs: number,
  tools: RotationTools,
): { changes: Change[]; wakeAtMs?: number } {
  const cluster = clusterOf(view);
  if (!cluster) return { changes: [] };
  const wanted = wantedIssuer(cluster);
  if (!wanted) return { changes: [noted(cluster, tools)] };
  let underWay = 0;
  let wakeAtMs = Infinity;
  const waiting: Node[] = [];
  let open = 0;
  for (const node of view.all("node")) {
    const state = nodeRootState(node, wanted, nowMs);
    // A node that left gets the new root when it joins again.
    if (state === "done" || hasLeft(node)) continue;
    // Outside a rotation, skip a node that has not reported its certificate yet, instead of asking
    // it to renew. The node will report the certificate in its first session.
    if (!cluster.RootCA.Rotation && node.Description?.TLSInfo === undefined) continue;
    open++;
    if (state === "waiting") waiting.push(node);
    if (state !== "under-way") continue;
    underWay++;
    if (!node.RenewCertificate) wakeAtMs = Math.min(wakeAtMs, reportDue(node));
  }
  if (open === 0) return { changes: cluster.RootCA.Rotation ? [finished(cluster, tools)] : [] };
  const asked = waiting.sort((a, b) => a.ID < b.ID ? -1 : 1)
    .slice(0, Math.max(0, RENEWALS_AT_ONCE - underWay));
  return {
    changes: asked.map((node) => ({
      op: "update",
      table: "node",
      object: { ...node, RenewCertificate: true },
    })),
    ...(wakeAtMs === Infinity ? {} : { wakeAtMs }),
  };
}

/** Records the root's issuer, if the cluster's record lacks it. */
function noted(cluster: Cluster, tools: RotationTools): Change {
  const Issuer = tools.issuerOf(cluster.RootCA.CACert);
  return {
    op: "update",
    table: "cluster",
    object: { ...cluster, RootCA: { ...cluster.RootCA, Issuer } },
  };
}

/**
 * Ends the rotation: the new root replaces the old one. The join tokens are regenerated, because
 * they contain the root's digest.
 */
function finished(cluster: Cluster, tools: RotationTools): Change {
  const { Rotation, CAKey: _oldKey, Issuer: _oldIssuer, ...rest } = cluster.RootCA;
  // Drop the issued join tokens. They contain the old root's digest, so no node could join with
  // them any more.
  const { IssuedTokens: _tokens, ...others } = cluster;
  const { CACert, CAKey, Issuer } = Rotation!;
  const digest = tools.caDigest(CACert);
  const token = () => formatJoinToken(digest, tools.randomBytes(16));
  return {
    op: "update",
    table: "cluster",
    object: {
      ...others,
      RootCA: {
        ...rest,
        CACert,
        ...(CAKey === undefined ? {} : { CAKey }),
        ...(Issuer === undefined ? {} : { Issuer }),
        JoinTokens: { Worker: token(), Manager: token() },
      },
    },
  };
}
