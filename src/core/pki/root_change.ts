import { FleetError } from "../../base/errors.ts";
import type { ClusterSpec, RootCA } from "../../model/cluster/cluster.ts";
import { timeText } from "../../model/meta.ts";
import { normalizePem } from "./pem_text.ts";
import { externalCasFor, issuerOf, type RootTools, signingRoot } from "./roots.ts";

type CAConfig = NonNullable<ClusterSpec["CAConfig"]>;

/** The root CA change that a cluster spec requests, following SwarmKit's rules. */
export type RootChange =
  | { readonly kind: "keep" }
  /**
   * Keep the current root, and cancel any rotation in progress. `keyPem` is the current root's
   * private key, if the spec provides it.
   */
  | { readonly kind: "return"; readonly keyPem?: string }
  | { readonly kind: "generate" }
  | { readonly kind: "take"; readonly certPem: string; readonly keyPem?: string };

/**
 * Determines which root CA change a spec requests. Setting `SigningCACert` requests that
 * certificate as the root, and a new `ForceRotate` requests a newly generated root. A spec
 * that does neither leaves the root unchanged. This matters because clients resend the whole spec
 * even when they only change an unrelated setting.
 * @throws FleetError invalid
 */
export function askedRootChange(root: RootCA, config: CAConfig): RootChange {
  const { certPem, keyPem } = signingCaOf(config);
  if (certPem === undefined) {
    const forced = Boolean(config.ForceRotate) && config.ForceRotate !== root.LastForcedRotation;
    return { kind: forced ? "generate" : "keep" };
  }
  const given = keyPem === undefined ? {} : { keyPem };
  if (certPem === normalizePem(root.CACert)) return { kind: "return", ...given };
  const { Rotation } = root;
  if (
    Rotation && certPem === normalizePem(Rotation.CACert) &&
    (keyPem ?? Rotation.CAKey) === Rotation.CAKey
  ) {
    return { kind: "keep" };
  }
  return { kind: "take", certPem, ...given };
}

/**
 * The signing CA in a spec. It has a key only together with a certificate.
 * @throws FleetError invalid
 */
export function signingCaOf(
  config: CAConfig,
): { readonly certPem: string | undefined; readonly keyPem: string | undefined } {
  const certPem = normalizePem(config.SigningCACert ?? "") || undefined;
  const keyPem = config.SigningCAKey || undefined;
  if (certPem === undefined && config.SigningCACert) {
    throw new FleetError("invalid", "the signing CA certificate cannot be read: expected PEM");
  }
  if (certPem === undefined && keyPem !== undefined) {
    throw new FleetError(
      "invalid",
      "if a signing CA key is provided, the signing CA cert must also be provided (--ca-cert)",
    );
  }
  return { certPem, keyPem };
}

/**
 * A new root with its cross-signed certificate. When an external CA does the cross-signing, both
 * are prepared before the transaction begins, because a transaction cannot wait for a network call.
 */
export interface PreparedRoot {
  readonly certPem: string;
  readonly keyPem: string | undefined;
  readonly crossSignedPem: string;
}

/**
 * Whether an external CA must cross-sign the new root, because the cluster lacks the old root's
 * key.
 */
export function needsExternalCrossSignature(root: RootCA, change: RootChange): boolean {
  return (change.kind === "generate" || change.kind === "take") && root.CAKey === undefined;
}

/**
 * Returns the root CA after applying the requested change. The join tokens do not change until the
 * rotation ends.
 * @throws FleetError invalid, naming what is missing
 */
export function changeRoot(options: {
  readonly root: RootCA;
  readonly config: CAConfig;
  readonly tools: RootTools;
  readonly nowMs: number;
  readonly prepared?: PreparedRoot;
}): RootCA {
  const { root, config, tools, nowMs, prepared } = options;
  const change = askedRootChange(root, config);
  const forced = config.ForceRotate === undefined ? {} : { LastForcedRotation: config.ForceRotate };
  const { Rotation: _, ...inForce } = root;
  switch (change.kind) {
    case "keep":
      return assertSigner({ ...root, ...forced }, config);
    case "return": {
      if (change.keyPem !== undefined) tools.checkRootCa(root.CACert, change.keyPem, nowMs);
      const key = change.keyPem ?? root.CAKey;
      return assertSigner({ ...inForce, ...forced, ...(key ? { CAKey: key } : {}) }, config);
    }
    default: {
      const fresh = prepared ??
        (change.kind === "generate"
          ? tools.createRootCa(nowMs)
          : { certPem: change.certPem, keyPem: change.keyPem });
      const facts = tools.checkRootCa(fresh.certPem, fresh.keyPem, nowMs);
      if (facts.keyDerBase64 === root.Issuer?.PublicKey) {
        throw new FleetError(
          "invalid",
          "the new root has the key of the one in force: a rotation needs another key",
        );
      }
      const next: RootCA = {
        ...inForce,
        ...forced,
        Rotation: {
          CACert: normalizePem(fresh.certPem),
          ...(fresh.keyPem === undefined ? {} : { CAKey: fresh.keyPem }),
          CrossSignedCACert: prepared?.crossSignedPem ?? crossSigned(root, fresh.certPem, tools),
          Issuer: issuerOf(facts),
          StartedAt: timeText(nowMs),
        },
      };
      return assertSigner(next, config);
    }
  }
}

function crossSigned(root: RootCA, newRootPem: string, tools: RootTools): string {
  if (root.CAKey === undefined) {
    throw new FleetError(
      "invalid",
      "the root in force is kept by an external CA, which has to sign the new root first",
    );
  }
  return tools.crossSign({ newRootPem, oldRootPem: root.CACert, oldKeyPem: root.CAKey });
}

/**
 * Checks that the cluster or an external CA can sign certificates for the root.
 * @throws FleetError invalid
 */
function assertSigner(root: RootCA, config: CAConfig): RootCA {
  const { certPem, keyPem } = signingRoot(root);
  if (
    keyPem === undefined && externalCasFor(config.ExternalCAs, certPem, root.CACert).length === 0
  ) {
    throw new FleetError(
      "invalid",
      "nobody could sign certificates: the root's key is not in the cluster and no external CA is set for this root (--external-ca protocol=cfssl,url=…,cacert=FILE)",
    );
  }
  return root;
}
