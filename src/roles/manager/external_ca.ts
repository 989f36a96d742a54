import { FleetError } from "../../base/errors.ts";
import { findCluster } from "../../core/control/lookup.ts";
import type { ControlArgs } from "../../core/control/methods.ts";
import type { ExternalSignRequest } from "../../core/pki/certificates.ts";
import {
  askedRootChange,
  needsExternalCrossSignature,
  type PreparedRoot,
} from "../../core/pki/root_change.ts";
import { externalCasFor, trustBundle } from "../../core/pki/roots.ts";
import type { Cluster, ClusterSpec } from "../../model/cluster/cluster.ts";
import type { View } from "../../model/view.ts";
import type { Trust } from "../node/ports.ts";

type ExternalCaSpec = NonNullable<NonNullable<ClusterSpec["CAConfig"]>["ExternalCAs"]>[number];

/** CAs outside the cluster. This manager authenticates to them with its own certificate. */
export interface ExternalCa {
  /**
   * Asks each CA in turn to sign the request, and returns the first certificate issued, as PEM. A
   * CA's HTTPS server is trusted if its TLS certificate chains to a public root or to a root in
   * `trustPem`.
   * @throws FleetError unavailable, naming each CA and why it did not sign
   */
  sign(
    cas: readonly ExternalCaSpec[],
    trustPem: string,
    request: ExternalSignRequest,
  ): Promise<string>;
  /** @throws FleetError unavailable unless an HTTPS server answers at the CA's URL */
  probe(ca: ExternalCaSpec, trustPem: string): Promise<void>;
}

/** Name of cfssl's profile for signing other CAs; the same as in SwarmKit. */
const CROSS_SIGN_PROFILE = "CA";

/**
 * The roots to trust when connecting to external CAs: the cluster's roots and each CA's `CACert`.
 */
export function trustFor({ RootCA }: Cluster, cas: readonly ExternalCaSpec[]): string {
  return [trustBundle(RootCA), ...cas.map(({ CACert }) => CACert ?? "")].join("\n");
}

/**
 * Performs the steps of a root CA rotation that involve external CAs. Checks that a new external CA
 * answers. If only an external CA has the old root's key, asks the CA with that key to sign the new
 * root, and returns the result.
 * @throws FleetError invalid, out-of-sequence, unavailable
 */
export async function prepareRootChange(
  view: View,
  args: ControlArgs<"cluster.update">,
  tools: { readonly trust: Trust; readonly external: ExternalCa; readonly nowMs: number },
): Promise<PreparedRoot | undefined> {
  const cluster = findCluster(view);
  const config = args.spec.CAConfig ?? {};
  const { RootCA } = cluster;
  const change = askedRootChange(RootCA, config);
  if (change.kind === "take" && change.keyPem === undefined) {
    const cas = externalCasFor(config.ExternalCAs, change.certPem, RootCA.CACert);
    for (const ca of cas) await tools.external.probe(ca, trustFor(cluster, cas));
  }
  if (!needsExternalCrossSignature(RootCA, change)) return undefined;
  if (cluster.Version.Index !== args.version) {
    throw new FleetError("out-of-sequence", "update out of sequence");
  }
  if (change.kind === "take" && change.keyPem === undefined) {
    throw new FleetError(
      "invalid",
      "rotating directly from one external CA to another is not supported: rotate to a root with a key in between (fleet ca --rotate)",
    );
  }
  const { trust, nowMs, external } = tools;
  const fresh = change.kind === "take"
    ? { certPem: change.certPem, keyPem: change.keyPem! }
    : trust.createRootCa(nowMs);
  trust.checkRootCa(fresh.certPem, fresh.keyPem, nowMs);
  const known = [...config.ExternalCAs ?? [], ...cluster.Spec.CAConfig?.ExternalCAs ?? []];
  const cas = externalCasFor(known, RootCA.CACert, RootCA.CACert);
  const answer = await external.sign(cas, trustFor(cluster, cas), {
    csrPem: trust.createCaCsr(fresh.certPem, fresh.keyPem),
    hosts: [],
    profile: CROSS_SIGN_PROFILE,
  });
  trust.checkCrossSigned(answer, fresh.certPem, RootCA.CACert);
  return { ...fresh, crossSignedPem: answer };
}
