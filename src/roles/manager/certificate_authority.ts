import { FleetError } from "../../base/errors.ts";
import {
  admitNode,
  type IssuedCertificate,
  noteRenewal,
  redeemToken,
} from "../../core/control/admission.ts";
import type { ControlContext } from "../../core/control/context.ts";
import { findCluster } from "../../core/control/lookup.ts";
import { nodeNames } from "../../core/pki/node_certificate.ts";
import { externalCasFor, signingRoot, trustBundle } from "../../core/pki/roots.ts";
import { Transaction } from "../../core/store/transaction.ts";
import { type Cluster, CLUSTER_DEFAULTS } from "../../model/cluster/cluster.ts";
import type { Role } from "../../model/nodes/node.ts";
import { NS_PER_MS } from "../../base/duration.ts";
import { clusterOf, type View } from "../../model/view.ts";
import type { Trust } from "../node/ports.ts";
import { type ExternalCa, trustFor } from "./external_ca.ts";
import { checkJoiningManager } from "../../model/upgrade/new_managers.ts";
import { formatIn, type Levels } from "../../model/upgrade/levels.ts";
import { decode, int, list, map, oneOf, str } from "../../model/json.ts";
import { checkJoiningTunnel } from "../../core/control/tunnel.ts";
import { labelsOfJoiner, previewJoin } from "../../core/control/node_mesh.ts";
import { MAX_INTERNET_ADDRESSES } from "../../model/networks/internet_addresses.ts";
import { type JoinPreview, PUBLIC_PORTS, type PublicPorts } from "../../model/ports/node_mesh.ts";

/**
 * A node's request for a certificate. A joining node adds its join token; a renewing node is
 * identified by its present certificate.
 */
export interface IssueRequest {
  readonly csr: string;
  readonly token?: string;
  readonly availability?: string;
  readonly levels?: Levels;
  readonly internetAddrs?: readonly string[];
  readonly publicPorts?: PublicPorts;
}

export interface IssueReply {
  readonly nodeId: string;
  readonly role: Role;
  readonly clusterId: string;
  readonly certPem: string;
  /** All root certificates that the node must trust from now on. */
  readonly caPem: string;
  /** Set if the cluster uses WireGuard. */
  readonly hasTunnel?: true;
  /** The address from which the manager got the request to join. */
  readonly seenAddr?: string;
  /** For a node that joins: the subnets of overlay networks by name, to compare with its routes. */
  readonly subnets?: Readonly<Record<string, string>>;
}

/** Longest accepted CSR, in characters; one with a P-256 key has about 500. */
const MAX_CSR_LENGTH = 8_192;
const MAX_TOKEN_LENGTH = 256;
const AVAILABILITIES = ["active", "pause", "drain"] as const;

/** Checks the shape of an issue request. @throws FleetError invalid */
export function decodeIssueRequest(body: unknown): IssueRequest {
  const { csr, token, availability, levels, internetAddrs, publicPorts } = (body ?? {}) as Record<
    string,
    unknown
  >;
  if (typeof csr !== "string" || csr.length === 0 || csr.length > MAX_CSR_LENGTH) {
    throw new FleetError("invalid", "csr: expected a PEM certificate request");
  }
  if (token !== undefined && (typeof token !== "string" || token.length > MAX_TOKEN_LENGTH)) {
    throw new FleetError("invalid", "token: expected a join token");
  }
  if (availability !== undefined && !AVAILABILITIES.includes(availability as "active")) {
    throw new FleetError("invalid", `invalid Availability: "${availability}"`);
  }
  return {
    csr,
    ...(token === undefined ? {} : { token }),
    ...(availability === undefined ? {} : { availability: availability as string }),
    ...(levels === undefined ? {} : { levels: decode(map(int), levels, "levels") }),
    ...(internetAddrs === undefined ? {} : { internetAddrs: decodeAddresses(internetAddrs) }),
    ...(publicPorts === undefined
      ? {}
      : { publicPorts: decode(oneOf(PUBLIC_PORTS), publicPorts, "publicPorts") }),
  };
}

const decodeAddresses = (given: unknown): readonly string[] =>
  decode(list(str), given, "internetAddrs").slice(0, MAX_INTERNET_ADDRESSES);

/**
 * Tells the holder of a join token what its join would open, without using up the token.
 * @throws FleetError unauthorized, invalid
 */
export function answerPreview(view: View, trust: Trust, body: unknown, nowMs: number): JoinPreview {
  const { token, internetAddrs, publicPorts } = (body ?? {}) as Record<string, unknown>;
  const tx = new Transaction(view, nowMs);
  const { labels } = redeemToken(
    { tx, nowMs },
    decode(str, token, "token").slice(0, MAX_TOKEN_LENGTH),
    trust.equal,
  );
  const choice = publicPorts === undefined
    ? undefined
    : decode(oneOf(PUBLIC_PORTS), publicPorts, "publicPorts");
  return previewJoin(view, { labels, internetAddrs: decodeAddresses(internetAddrs), choice });
}

/** The subset of the leader's interface that is needed to issue certificates. */
export interface Issuer {
  readonly store: View;
  readonly external: ExternalCa;
  write<T>(run: (context: ControlContext) => T): Promise<T>;
}

/** The node that a certificate is for. */
interface Subject {
  readonly nodeId: string;
  readonly role: Role;
}

/**
 * Returns a certificate for `subject`, signed by the root CA that is current in the transaction of
 * `context`.
 */
type Sign = (context: ControlContext, subject: Subject) => Signed;

interface Signed {
  readonly certPem: string;
  readonly facts: IssuedCertificate;
}

/**
 * Issues a certificate for the key in a request. If `nodeId` is undefined, the request is from a
 * new node and needs a join token. The certificate is returned only after the cluster has recorded
 * it.
 * @throws FleetError unauthorized (token), forbidden (not a member), conflict (the key belongs to
 * another node), invalid (request), unavailable
 */
export async function issueCertificate(
  leader: Issuer,
  trust: Trust,
  request: IssueRequest,
  nodeId: string | undefined,
): Promise<IssueReply> {
  const cluster = findCluster(leader.store);
  const root = signingRoot(cluster.RootCA);
  const { ExternalCAs } = cluster.Spec.CAConfig ?? {};
  const cas = externalCasFor(ExternalCAs, root.certPem, cluster.RootCA.CACert);
  if (cas.length === 0) {
    return await leader.write((context) =>
      nodeId === undefined
        ? admit(context, trust, request, context.newId(), localSigner(trust, request.csr))
        : renew(context, nodeId, localSigner(trust, request.csr))
    );
  }
  // An external CA is too slow to call inside a transaction. The request is therefore validated
  // twice: once before the CA signs, and once afterwards.
  const subject = await leader.write((context) =>
    nodeId === undefined
      ? { nodeId: context.newId(), role: wouldJoinAs(context, trust, request) }
      : { nodeId, role: member(context, nodeId).Role }
  );
  const names = nodeNames({ ...subject, clusterId: cluster.ID });
  const keyId = trust.requestKeyId(request.csr);
  const answer = await leader.external.sign(cas, trustFor(cluster, cas), {
    csrPem: request.csr,
    hosts: names.dnsNames,
    subject: names,
  });
  const signed = (context: ControlContext, now: Subject): Signed => {
    const current = signingRoot(findCluster(context.tx).RootCA);
    if (current.certPem !== root.certPem || now.role !== subject.role) {
      throw new FleetError("unavailable", "the cluster changed while the external CA signed");
    }
    const facts = trust.verify(answer, root.certPem, context.nowMs);
    if (
      facts.keyId !== keyId || facts.nodeId !== now.nodeId || facts.role !== now.role ||
      facts.clusterId !== cluster.ID
    ) {
      throw new FleetError("unavailable", "the external CA signed something else than was asked");
    }
    return {
      certPem: answer + (root.chainPem ?? ""),
      facts: {
        notBeforeMs: facts.notBeforeMs,
        notAfterMs: facts.notAfterMs,
        keyId,
        issuerKey: facts.issuerKeyDerBase64,
      },
    };
  };
  return await leader.write((context) =>
    nodeId === undefined
      ? admit(context, trust, request, subject.nodeId, signed)
      : renew(context, nodeId, signed)
  );
}

function localSigner(trust: Trust, csrPem: string): Sign {
  return (context, subject) => {
    const cluster = findCluster(context.tx);
    return signLocally(cluster, trust, { ...subject, csrPem, nowMs: context.nowMs });
  };
}

/**
 * Signs with the root key that the cluster stores.
 * @throws FleetError unavailable when the cluster does not store the key
 */
export function signLocally(
  cluster: Cluster,
  trust: Trust,
  options: Subject & { readonly csrPem: string; readonly nowMs: number },
): Signed {
  const root = signingRoot(cluster.RootCA);
  if (root.keyPem === undefined) {
    throw new FleetError(
      "unavailable",
      "this cluster's root key is kept by an external CA, and none is set: fleet update --external-ca protocol=cfssl,url=…,cacert=FILE",
    );
  }
  const issued = trust.issue({
    ...options,
    caCertPem: root.certPem,
    caKeyPem: root.keyPem,
    ...(root.chainPem === undefined ? {} : { chainPem: root.chainPem }),
    clusterId: cluster.ID,
    validityMs: (cluster.Spec.CAConfig?.NodeCertExpiry || CLUSTER_DEFAULTS.nodeCertExpiryNs) /
      NS_PER_MS,
  });
  return {
    certPem: issued.certPem,
    facts: {
      notBeforeMs: issued.notBeforeMs,
      notAfterMs: issued.notAfterMs,
      keyId: issued.keyId,
      issuerKey: issued.issuerKeyDerBase64,
    },
  };
}

/** Returns the role that the request's join token grants, without using up the token. */
function wouldJoinAs(context: ControlContext, trust: Trust, request: IssueRequest): Role {
  const tx = new Transaction(context.tx, context.nowMs);
  return redeemToken({ tx, nowMs: context.nowMs }, request.token ?? "", trust.equal).role;
}

/**
 * Admits a new node: redeems its token, gets its certificate from `sign` and stores the node, all
 * in the transaction of `context`.
 */
function admit(
  context: ControlContext,
  trust: Trust,
  request: IssueRequest,
  nodeId: string,
  sign: Sign,
): IssueReply {
  const { role, labels: granted } = redeemToken(context, request.token ?? "", trust.equal);
  const format = formatIn(request.levels);
  if (role === "manager") checkJoiningManager(context.tx, format);
  checkJoiningTunnel(context.tx, format);
  const { internetAddrs = [], publicPorts: choice } = request;
  const labels = labelsOfJoiner({ labels: granted, internetAddrs, choice });
  const signed = sign(context, { nodeId, role });
  admitNode(context, {
    id: nodeId,
    role,
    labels,
    availability: (request.availability ?? "active") as "active",
    certificate: signed.facts,
  });
  return reply(context, { nodeId, role }, signed);
}

/** Issues a new certificate to a known node, with the node's current role. */
function renew(context: ControlContext, nodeId: string, sign: Sign): IssueReply {
  const { Role: role } = member(context, nodeId);
  const signed = sign(context, { nodeId, role });
  noteRenewal(context, nodeId, signed.facts);
  return reply(context, { nodeId, role }, signed);
}

function member(context: ControlContext, nodeId: string) {
  const node = context.tx.get("node", nodeId);
  if (node) return node;
  throw new FleetError(
    "forbidden",
    `node ${nodeId} is not a member of this cluster any more; run fleet leave --force and join again`,
  );
}

function reply(context: ControlContext, subject: Subject, { certPem }: Signed): IssueReply {
  const cluster = findCluster(context.tx);
  return {
    ...subject,
    clusterId: cluster.ID,
    certPem,
    caPem: trustBundle(cluster.RootCA),
    ...(cluster.Tunnel ? { hasTunnel: true } : {}),
  };
}

/**
 * Issues this manager's own certificate, using the root key from the manager's local copy of the
 * store. This bypasses the leader, which cannot be reached if the certificates of all managers have
 * expired. Signing locally adds no risk, because every manager has the root key anyway. Returns
 * undefined if the store has no root key or the node is not a manager.
 */
export function signOwn(
  view: View,
  trust: Trust,
  options: { readonly nodeId: string; readonly csrPem: string; readonly nowMs: number },
): IssueReply | undefined {
  const cluster = clusterOf(view);
  const { nodeId } = options;
  const isManager = view.get("node", nodeId)?.Role === "manager";
  if (!cluster || !isManager || signingRoot(cluster.RootCA).keyPem === undefined) return undefined;
  const { certPem } = signLocally(cluster, trust, { ...options, role: "manager" });
  const caPem = trustBundle(cluster.RootCA);
  return { nodeId, role: "manager", clusterId: cluster.ID, certPem, caPem };
}
