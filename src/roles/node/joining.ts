import { formatHostPort, parseHostPort } from "../../base/addresses.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import { isTemporary } from "../../base/retry.ts";
import { parseJoinToken } from "../../core/pki/join_token.ts";
import type { TlsCredentials } from "../../model/calls/rpc.ts";
import type { IssueReply } from "../manager/certificate_authority.ts";
import { DEFAULT_PORT } from "../../model/nodes/node_ports.ts";
import type { NodeNetwork, Trust } from "./ports.ts";
import { skewSentence } from "../../core/pki/node_certificate.ts";
import type { JoinPreview, PublicPorts } from "../../model/ports/node_mesh.ts";
import { OWN_LEVELS } from "../../model/upgrade/format.ts";

export interface Joined {
  readonly reply: IssueReply;
  readonly credentials: TlsCredentials;
  /** The manager that answered. */
  readonly managerAddr: string;
  readonly managerId?: string;
}

export interface Applicant {
  readonly remoteAddrs: readonly string[];
  readonly token: string;
  readonly internetAddrs?: readonly string[];
  readonly network: NodeNetwork;
  readonly trust: Trust;
  readonly nowMs: number;
}

interface JoinOptions extends Applicant {
  readonly availability: string;
  readonly publicPorts?: PublicPorts | undefined;
}

/** A connection to a manager whose root certificate matches the token. */
interface Verified {
  readonly address: string;
  readonly caPem: string;
  readonly caller: Awaited<ReturnType<NodeNetwork["dialAnonymously"]>>;
  readonly token: string;
}

/**
 * Asks the managers one after the other to admit this node. Each attempt fetches the root
 * certificate, compares its digest with the digest in the join token, sends a CSR together with the
 * token, and checks the returned certificate.
 * @throws FleetError invalid if the token, the addresses or the clock are wrong; unauthorized if a
 * manager refuses the node; unavailable if no manager answers (the message names each address)
 */
export function joinCluster(options: JoinOptions): Promise<Joined> {
  return askManagers(options, (manager) => joinThrough(manager, options));
}

type Previewed = Applicant & Pick<JoinOptions, "publicPorts">;

/** Asks what a join would open, and changes nothing. @throws FleetError as {@link joinCluster} */
export function previewCluster(options: Previewed): Promise<JoinPreview> {
  return askManagers(options, (manager) => previewThrough(manager, options));
}

async function askManagers<T>(
  options: Applicant,
  ask: (manager: Verified) => Promise<T>,
): Promise<T> {
  // Trim the token. `parseJoinToken` ignores surrounding white space, but the managers would refuse
  // a token that contains it.
  const token = options.token.trim();
  const { digest } = parseJoinToken(token);
  if (options.remoteAddrs.length === 0) {
    throw new FleetError(
      "invalid",
      "at least one remote address is needed: fleet join --token TOKEN HOST:PORT",
    );
  }
  const failures: string[] = [];
  for (const remote of options.remoteAddrs) {
    const address = formatHostPort(parseHostPort(remote, DEFAULT_PORT));
    try {
      const caPem = await verifiedRoot(address, digest, options);
      const caller = await options.network.dialAnonymously(address, caPem);
      return await ask({ address, caPem, caller, token }).finally(() => caller.close());
    } catch (error) {
      if (error instanceof FleetError && !isTemporary(error)) {
        throw error;
      }
      failures.push(messageOf(error));
    }
  }
  throw new FleetError("unavailable", failures.join("; "));
}

async function verifiedRoot(
  address: string,
  digest: string,
  { network, trust, nowMs }: Applicant,
): Promise<string> {
  const caPem = await fetchRoot(address, network, nowMs);
  if (!trust.equal(trust.caDigest(caPem), digest)) {
    throw new FleetError(
      "unauthorized",
      `remote CA does not match fingerprint: the cluster at ${address} is not the one that this token was made for, or its root was rotated; ask it for a new token`,
    );
  }
  return caPem;
}

async function previewThrough(
  { caller, token }: Verified,
  { internetAddrs = [], publicPorts }: Previewed,
): Promise<JoinPreview> {
  return await caller.call("ca.preview", { token, internetAddrs, publicPorts }) as JoinPreview;
}

async function joinThrough(manager: Verified, options: JoinOptions): Promise<Joined> {
  const { address, caPem, caller, token } = manager;
  const { availability, internetAddrs, publicPorts, trust, nowMs } = options;
  const { keyPem, csrPem } = trust.createKeyAndCsr();
  const request = {
    csr: csrPem,
    token,
    availability,
    levels: OWN_LEVELS,
    internetAddrs,
    publicPorts,
  };
  const reply = await caller.call("ca.issue", request) as IssueReply;
  trust.verify(reply.certPem, caPem, nowMs);
  return {
    reply,
    // During a root rotation, `reply.caPem` contains other root certificates besides the root
    // that the token identifies. These extra roots can be trusted, because the manager that sent
    // them was authenticated against the token's root.
    credentials: { caPem: reply.caPem, certPem: reply.certPem, keyPem },
    managerAddr: address,
    ...(caller.peer.role === "manager" ? { managerId: caller.peer.nodeId } : {}),
  };
}

async function fetchRoot(address: string, network: NodeNetwork, nowMs: number): Promise<string> {
  const caller = await network.dialAnonymously(address, "unverified");
  try {
    const reply = await caller.call("ca.root", {}) as { caPem?: unknown; nowMs?: unknown };
    if (typeof reply.caPem !== "string") {
      throw new FleetError("unauthorized", `${address} does not answer like a fleet manager`);
    }
    const skew = skewSentence(nowMs, reply.nowMs, address);
    if (skew) throw new FleetError("invalid", `${skew}; set it (NTP) and join again`);
    return reply.caPem;
  } finally {
    caller.close();
  }
}
