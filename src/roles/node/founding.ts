import { formatUnlockKey, UNLOCK_KEY_BYTES } from "../../core/pki/unlock_key.ts";
import type { InitRequest } from "../../api/backend.ts";
import { parseCidr } from "../../base/cidr.ts";
import { FleetError } from "../../base/errors.ts";
import { NS_PER_MS } from "../../base/duration.ts";
import { newId } from "../../base/ids.ts";
import type { Random } from "../../base/random.ts";
import type { Foundation } from "../../core/control/bootstrap.ts";
import { NO_ROTATION } from "../../core/control/cluster.ts";
import { findCluster } from "../../core/control/lookup.ts";
import { signingCaOf } from "../../core/pki/root_change.ts";
import { formatJoinToken } from "../../core/pki/join_token.ts";
import { specialPart } from "../../core/allocator/subnets.ts";
import { issuerOf } from "../../core/pki/roots.ts";
import { CLUSTER_DEFAULTS, type ClusterSpec } from "../../model/cluster/cluster.ts";
import type { TlsCredentials } from "../../model/calls/rpc.ts";
import type { Manager } from "../manager/manager.ts";
import type { Identity } from "./identity.ts";
import type { Trust } from "./ports.ts";

const DATA_PATH_PORTS = { from: 1024, to: 49_151 } as const;
/**
 * Maximum prefix length of a subnet: a network with fewer than 8 addresses is too small for a
 * service.
 */
const LONGEST_SUBNET = 29;

/**
 * Validates a new cluster's network settings, using Docker's rules and error messages. Also rejects
 * addresses that cannot be assigned to containers.
 * @throws FleetError invalid
 */
export function checkNetworking(
  { DataPathPort: port, DefaultAddrPool, SubnetSize }: InitRequest,
): void {
  if (port && (port < DATA_PATH_PORTS.from || port > DATA_PATH_PORTS.to)) {
    throw new FleetError(
      "invalid",
      `Datapath port number is not in valid range (${DATA_PATH_PORTS.from}-${DATA_PATH_PORTS.to}) : ${port}`,
    );
  }
  if (!DefaultAddrPool?.length) return;
  const length = SubnetSize || CLUSTER_DEFAULTS.subnetSize;
  if (length > LONGEST_SUBNET) {
    throw new FleetError("invalid", `subnet size is out of range: ${length}`);
  }
  for (const text of DefaultAddrPool) {
    const pool = parseCidr(text);
    if (!pool) {
      throw new FleetError("invalid", `invalid base pool ${text}: invalid CIDR address: ${text}`);
    }
    const special = specialPart(pool);
    if (special !== undefined) {
      throw new FleetError(
        "invalid",
        `default address pool ${text} has addresses of ${special}, which no container can have`,
      );
    }
    if (pool.length > length) {
      throw new FleetError(
        "invalid",
        `invalid CIDR: "${text}". Subnet size is too small for pool: ${length}`,
      );
    }
  }
}

/** The request's spec. Autolock can be asked for in the spec or beside it. */
export function specOf({ Spec, AutoLockManagers }: InitRequest): ClusterSpec | undefined {
  return AutoLockManagers ? { ...Spec, EncryptionConfig: { AutoLockManagers } } : Spec;
}

export function networkingOf(
  request: InitRequest,
): Pick<Foundation, "addrPool" | "subnetSize" | "dataPathPort"> {
  return {
    addrPool: request.DefaultAddrPool,
    subnetSize: request.SubnetSize || undefined,
    dataPathPort: request.DataPathPort || undefined,
  };
}

/**
 * The signing CA of the request if it has a key, and otherwise a new root.
 * @throws FleetError invalid
 */
function firstRoot(
  { Spec }: InitRequest,
  trust: Trust,
  nowMs: number,
): { certPem: string; keyPem: string } {
  const { certPem, keyPem } = signingCaOf(Spec?.CAConfig ?? {});
  if (certPem === undefined || keyPem === undefined) return trust.createRootCa(nowMs);
  trust.checkRootCa(certPem, keyPem, nowMs);
  return { certPem, keyPem };
}

/**
 * Starts the rotation of a new cluster to a signing CA whose key is with an external CA. Such a
 * root cannot be the first, because that CA only answers a manager that has a certificate.
 * @throws FleetError invalid, unavailable
 */
export async function maybeRotateToExternalRoot(
  manager: Manager,
  { Spec }: InitRequest,
): Promise<void> {
  const { certPem, keyPem } = signingCaOf(Spec?.CAConfig ?? {});
  if (certPem === undefined || keyPem !== undefined) return;
  const { Version, Spec: stored } = findCluster(manager.store);
  const spec = { ...stored, CAConfig: { ...stored.CAConfig, SigningCACert: certPem } };
  await manager.control.call("cluster.update", { version: Version.Index, spec, ...NO_ROTATION });
}

/**
 * Creates everything that a new cluster starts with: root CA, first certificate, ids and join
 * tokens. Stores nothing.
 */
export function foundCluster(options: {
  readonly request: InitRequest;
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly dataPathAddr: string;
  readonly availability: Foundation["availability"];
  readonly trust: Trust;
  readonly random: Random;
  readonly nowMs: number;
}): { identity: Identity; credentials: TlsCredentials; foundation: Foundation } {
  const { request, listenAddr, advertiseAddr, trust, random, nowMs } = options;
  checkNetworking(request);
  const nodeId = newId(random);
  const clusterId = newId(random);
  const root = firstRoot(request, trust, nowMs);
  const { keyPem, csrPem } = trust.createKeyAndCsr();
  const expiry = request.Spec?.CAConfig?.NodeCertExpiry || CLUSTER_DEFAULTS.nodeCertExpiryNs;
  const issued = trust.issue({
    caCertPem: root.certPem,
    caKeyPem: root.keyPem,
    csrPem,
    nodeId,
    role: "manager",
    clusterId,
    nowMs,
    validityMs: expiry / NS_PER_MS,
  });
  const forced = request.Spec?.CAConfig?.ForceRotate;
  const digest = trust.caDigest(root.certPem);
  const spec = specOf(request);
  const token = () => formatJoinToken(digest, random.bytes(16));
  return {
    credentials: { caPem: root.certPem, certPem: issued.certPem, keyPem },
    identity: {
      nodeId,
      clusterId,
      role: "manager",
      listenAddr,
      advertiseAddr,
      dataPathAddr: options.dataPathAddr,
      managers: [{ nodeId, addr: advertiseAddr }],
    },
    foundation: {
      clusterId,
      nodeId,
      managerAddr: advertiseAddr,
      availability: options.availability,
      spec,
      rootCa: {
        CACert: root.certPem,
        CAKey: root.keyPem,
        JoinTokens: { Worker: token(), Manager: token() },
        Issuer: issuerOf(trust.checkRootCa(root.certPem, root.keyPem, nowMs)),
        ...(forced === undefined ? {} : { LastForcedRotation: forced }),
      },
      certificate: {
        notBeforeMs: issued.notBeforeMs,
        notAfterMs: issued.notAfterMs,
        keyId: issued.keyId,
        issuerKey: issued.issuerKeyDerBase64,
      },
      unlockKey: spec?.EncryptionConfig?.AutoLockManagers
        ? formatUnlockKey(random.bytes(UNLOCK_KEY_BYTES))
        : undefined,
      ...networkingOf(request),
    },
  };
}
