import { formatHostPort, parseHostPort } from "../../base/addresses.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import type { RpcDialer, RpcListener } from "../../model/calls/rpc.ts";
import type { Task, TaskStatus } from "../../model/tasks/task.ts";
import type { BulkStreams } from "../bulk_streams.ts";
import type { Manager } from "../manager/manager.ts";
import { DEFAULT_PORT } from "../../model/nodes/node_ports.ts";
import type { Renewal } from "./renewal.ts";
import { type HeldCredentials, type Identity, storedAddresses } from "./identity.ts";
import type { NodeTunnel } from "./tunnel/node_tunnel.ts";

const LOOPBACK: Readonly<Record<string, string>> = { "0.0.0.0": "127.0.0.1", "::": "::1" };

/** The parts of the running agent that its node uses. */
export interface RunningAgent {
  /**
   * Resolves once the first session is established. From then on the managers know the node's name
   * and consider it ready.
   */
  readonly registered?: Promise<void>;
  /**
   * Tries to tell the managers that this node no longer runs any tasks, so that the managers do not
   * wait for the node.
   */
  announceAbsence?(): Promise<void>;
  /** Ends the session if it is with another manager, so that the agent finds this leader at once. */
  followLeader?(nodeId: string): void;
  /** Stops the tasks with copied data, and waits for their last copy. Never fails. */
  prepareLeave?(): Promise<void>;
  /** Moves the networks to the node's present data path, and tells the managers. */
  followDataPath?(): void;
  /** The statuses of the tasks that do not run while no manager answers, by id. */
  waitingStatuses?(): ReadonlyMap<string, TaskStatus>;
  stop(): Promise<void>;
  /** Returns the network attachments of this node's standalone (non-service) containers. */
  attached(): Promise<readonly Task[]>;
  /** Stops and removes the cluster's task containers on this node, after the node has left. */
  removeTasks(): Promise<void>;
}

/** The running parts of a node that is a member of a cluster. */
export interface Running {
  identity: Identity;
  readonly credentials: HeldCredentials;
  readonly dialer: RpcDialer;
  readonly tunnel: NodeTunnel;
  readonly bulk: BulkStreams;
  manager: Manager | undefined;
  log: { close(): void } | undefined;
  listener: RpcListener | undefined;
  agent: RunningAgent | undefined;
  blocked: ReadonlySet<string>;
  /** Set when the node was told to stop; nothing may be started after that. */
  halted: boolean;
  /** Why the manager stopped, if it failed. */
  failure: unknown;
  readonly renewal: Renewal;
  /** Listens for managers with a new address while this node reaches no leader. */
  readonly search: { begin(): void; end(): void };
  /** Aborts when the node halts. */
  readonly lifetime: AbortController;
  /**
   * Only set on managers. Replaces the manager's TLS private key after the unlock key has changed,
   * because an old copy of the data directory could still reveal that private key.
   */
  retirement: { goOn(): void } | undefined;
  /** The root CA certificates that the managers last told this node to trust. */
  toldTrustRoot: string | undefined;
}

/**
 * Manager addresses to try when opening a session: first the leader, then the other managers, then
 * the addresses stored on disk.
 */
export function managerAddresses(running: Running): string[] {
  const own = running.manager?.members().toSorted((a, b) => Number(b.leader) - Number(a.leader)) ??
    [];
  const addresses = [...own.map(({ addr }) => addr), ...storedAddresses(running.identity)];
  if (running.manager) {
    // Also try this node's own manager at its listen address. A local connection works even if the
    // machine's address has changed.
    const { host, port } = parseHostPort(running.identity.listenAddr, DEFAULT_PORT);
    const here = formatHostPort({ host: LOOPBACK[host] ?? host, port });
    // Many routers do not translate a machine's packets to its own public address.
    if (running.identity.nat) addresses.unshift(here);
    else addresses.push(here);
  }
  return [...new Set(addresses.filter((addr) => addr !== ""))];
}

/**
 * Stops everything except the containers. Errors are logged and do not prevent the rest from
 * stopping.
 */
export async function halt(running: Running, logger: Logger): Promise<void> {
  running.halted = true;
  running.renewal.stop();
  running.lifetime.abort();
  running.search.end();
  await toldUnless(logger, () => running.agent?.stop());
  await haltManager(running, logger);
  await running.tunnel.stop();
  running.bulk.close();
}

/** Stops the parts that only managers have. */
export async function haltManager(running: Running, logger: Logger): Promise<void> {
  const { manager, listener, log } = running;
  running.manager = running.listener = running.log = undefined;
  await toldUnless(logger, () => manager?.stop());
  await toldUnless(logger, () => listener?.close());
  await toldUnless(logger, () => log?.close());
}

async function toldUnless(logger: Logger, stop: () => Promise<void> | void): Promise<void> {
  try {
    await stop();
  } catch (error) {
    logger.log("warn", "not everything stopped cleanly", { error: messageOf(error) });
  }
}
