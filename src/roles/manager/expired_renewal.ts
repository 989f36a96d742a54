import { FleetError } from "../../base/errors.ts";
import { findCluster } from "../../core/control/lookup.ts";
import { RENEWAL_GRACE_MS } from "../../core/pki/renewal_schedule.ts";
import { trustBundle } from "../../core/pki/roots.ts";
import type { View } from "../../model/view.ts";
import type { Trust } from "../node/ports.ts";

/**
 * The renewal request of a node whose certificate expired while the node was off. TLS cannot
 * authenticate the node any more, so the request contains the old certificate and a signature by
 * the old key.
 */
export interface ExpiredRequest {
  readonly csr: string;
  readonly certPem: string;
  /** Signature of {@link renewalText} by the old key, in base64. */
  readonly signature: string;
}

/**
 * The text that a node signs with its old key to request a renewal. The text states its own
 * purpose, so that a signature made for any other purpose cannot be reused for a renewal.
 */
export function renewalText(nodeId: string, clusterId: string, csrPem: string): string {
  return `fleet: node ${nodeId} of cluster ${clusterId} renews its certificate for ${csrPem}`;
}

/**
 * Length limit for each part of a request, in characters. The longest part is the certificate with
 * its chain.
 */
const MAX_CERTIFICATE_LENGTH = 16_384;

/**
 * Checks the shape of a renewal request.
 * @throws FleetError invalid
 */
export function decodeExpiredRequest(body: unknown): ExpiredRequest {
  const { csr, certPem, signature } = (body ?? {}) as Record<string, unknown>;
  for (const [name, value] of Object.entries({ csr, certPem, signature })) {
    if (typeof value !== "string" || value === "" || value.length > MAX_CERTIFICATE_LENGTH) {
      throw new FleetError("invalid", `${name}: expected a text`);
    }
  }
  return { csr, certPem, signature } as ExpiredRequest;
}

/**
 * Authenticates the request and returns the sender's node id. A removed node is refused. These
 * conditions must hold:
 * - The certificate belongs to this cluster, and the grace period after its expiry has not ended.
 * - Its key is one of the two newest keys that the cluster has recorded for the node.
 * - The request is signed with that key.
 * @throws FleetError unauthorized, forbidden
 */
export function nodeOfExpired(
  view: View,
  trust: Trust,
  request: ExpiredRequest,
  nowMs: number,
): string {
  const cluster = findCluster(view);
  const roots = trustBundle(cluster.RootCA);
  const { nodeId, clusterId, keyId } = trust.verify(
    request.certPem,
    roots,
    // A leader whose clock was ahead has issued certificates that are not valid yet.
    Math.max(nowMs, trust.inspect(request.certPem).notBeforeMs),
    RENEWAL_GRACE_MS,
  );
  const node = view.get("node", nodeId);
  if (clusterId !== cluster.ID || !node || cluster.BlockedNodes?.[nodeId] !== undefined) {
    throw new FleetError(
      "forbidden",
      `node ${nodeId} is not a member of this cluster any more; run fleet leave --force and join again`,
    );
  }
  const text = renewalText(nodeId, clusterId, request.csr);
  if (!node.CertificateKeys?.includes(keyId)) {
    throw new FleetError(
      "unauthorized",
      `the key of this certificate is not the one that node ${nodeId} had last; run fleet leave --force there and join again`,
    );
  }
  if (!trust.signedText(request.certPem, text, request.signature)) {
    throw new FleetError("unauthorized", "the request was not signed with the certificate's key");
  }
  return nodeId;
}
