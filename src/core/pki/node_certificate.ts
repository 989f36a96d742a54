import { FleetError } from "../../base/errors.ts";
import type { Role } from "../../model/nodes/node.ts";

/** The root CA's common name. It is also one of the DNS names in a manager's certificate. */
export const CA_NAME = "swarm-ca";

/** 90 days, as in Docker Swarm. */
export const DEFAULT_VALIDITY_MS = 90 * 24 * 3_600_000;
/**
 * The shortest validity period that the CA grants. Renewal can start halfway through a
 * certificate's lifetime, and that lifetime begins `BACKDATE_MS` before the certificate is issued.
 * With a shorter validity, a new certificate could therefore be due for renewal immediately.
 */
export const MIN_VALIDITY_MS = 3_600_000;
/** Certificates are backdated by this much, to tolerate slow clocks (as in SwarmKit). */
export const BACKDATE_MS = 3_600_000;

const UNITS = { manager: "swarm-manager", worker: "swarm-worker" } as const;

/**
 * Ids are used as names in certificates, logs and lookups, so they must not contain path separators
 * or line breaks.
 */
const ID = /^[0-9A-Za-z_-]{1,64}$/;
const DAY_MINUTES = 24 * 60;

/**
 * Everything in a node's certificate except the public key. The public key is the only part that is
 * taken from the node's signing request.
 */
export interface NodeCertificatePolicy extends NodeNames {
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

/** The names in a node's certificate. */
export interface NodeNames {
  readonly commonName: string;
  readonly organizationalUnit: string;
  readonly organization: string;
  /**
   * The server names that a client may expect. Clients check that a manager has the name
   * `swarm-manager`, and do not check its address.
   */
  readonly dnsNames: readonly string[];
}

export function roleOfUnit(unit: string | undefined): Role | undefined {
  if (unit === UNITS.manager) return "manager";
  return unit === UNITS.worker ? "worker" : undefined;
}

/**
 * The content of a node's certificate, following SwarmKit: CN is the node id, OU the role, and O
 * the cluster id. A validity below {@link MIN_VALIDITY_MS} is replaced by the default. No
 * certificate outlives the CA that signs it.
 * @throws FleetError invalid for a malformed id, or when the CA has expired
 */
export function nodeCertificatePolicy(options: {
  readonly nodeId: string;
  readonly role: Role;
  readonly clusterId: string;
  readonly nowMs: number;
  readonly validityMs: number;
  readonly caNotAfterMs: number;
}): NodeCertificatePolicy {
  const { nowMs, validityMs, caNotAfterMs } = options;
  const names = nodeNames(options);
  if (caNotAfterMs <= nowMs) {
    throw new FleetError(
      "invalid",
      `the cluster's root certificate expired on ${
        new Date(caNotAfterMs).toISOString()
      }: replace it with fleet ca --rotate`,
    );
  }
  const validMs = validityMs >= MIN_VALIDITY_MS ? validityMs : DEFAULT_VALIDITY_MS;
  return {
    ...names,
    notBeforeMs: nowMs - BACKDATE_MS,
    notAfterMs: Math.min(nowMs + validMs, caNotAfterMs),
  };
}

/** @throws FleetError invalid for a malformed id */
export function nodeNames(
  { nodeId, role, clusterId }: {
    readonly nodeId: string;
    readonly role: Role;
    readonly clusterId: string;
  },
): NodeNames {
  for (const [what, id] of [["node", nodeId], ["cluster", clusterId]] as const) {
    if (!ID.test(id)) {
      throw new FleetError("invalid", `invalid ${what} id ${JSON.stringify(id.slice(0, 80))}`);
    }
  }
  const unit = UNITS[role];
  return {
    commonName: nodeId,
    organizationalUnit: unit,
    organization: clusterId,
    dnsNames: [unit, nodeId, ...(role === "manager" ? [CA_NAME] : [])],
  };
}

/** Describes a difference between two clocks that is too large for new certificates. */
export function skewSentence(ownMs: number, otherMs: unknown, other: string): string | undefined {
  if (typeof otherMs !== "number" || Math.abs(otherMs - ownMs) <= BACKDATE_MS) return undefined;
  const minutes = Math.round(Math.abs(otherMs - ownMs) / 60_000);
  const amount = minutes < 2 * DAY_MINUTES
    ? `${minutes} minutes`
    : `${Math.round(minutes / DAY_MINUTES)} days`;
  return `this machine's clock is ${amount} ${
    ownMs > otherMs ? "ahead of" : "behind"
  } that of ${other}`;
}
