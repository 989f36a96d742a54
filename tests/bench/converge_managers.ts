import { setImmediate } from "node:timers";
import { realClock } from "@/src/adapters/host/real_clock.ts";
import { until } from "@/src/adapters/lab_hosts/process.ts";
import { must } from "@/src/base/assert.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { Logger } from "@/src/base/log.ts";
import { SeededRandom } from "@/src/base/random.ts";
import { initialClusterSpec } from "@/src/core/control/cluster.ts";
import type { Message } from "@/src/core/raft/message.ts";
import type { MemoryStore } from "@/src/core/store/memory_store.ts";
import { startClusterWork } from "@/src/roles/manager/cluster_work.ts";
import type { LeaderWork } from "@/src/roles/manager/leader_work.ts";
import { Manager, type ManagerOptions } from "@/src/roles/manager/manager.ts";
import type { RaftInbox } from "@/src/roles/manager/manager_parts.ts";
import { memoryRaftLog } from "../support/memory_raft_log.ts";
import { TestCluster } from "../support/test_cluster.ts";
import { FEATURES } from "@/src/wiring/features.ts";

const TICK_MS = 100;
/**
 * An election timeout of a minute instead of a second. One thread serves all managers and agents,
 * and its pauses must not look like a lost leader. An election after a closed connection does not
 * wait for this timeout.
 */
const ELECTION_TICKS = 600;
/** After a split vote, a manager campaigns again as soon as it would with the usual timeout. */
const SPLIT_VOTE_MS = 1_500;
const ELECTION_LIMIT_MS = 60_000;
const LOOK_MS = 5;

/** Prints warnings and errors, because a healthy run has none. */
const logger: Logger = {
  log(level, message, fields) {
    if (level === "warn" || level === "error") console.error(message, fields);
  },
  with: () => logger,
};

/**
 * Real managers in one process. Each has its own Raft node, log and store, and decodes every entry
 * itself. The logs and the connections between the managers are in memory.
 */
export class RaftManagers {
  readonly #managers: Manager[] = [];
  readonly #inboxes = new Map<string, RaftInbox>();
  /** The manager whose connections to the others are broken. */
  #isolated: string | undefined;

  /** Starts a cluster whose only nodes are the managers `ids`, and waits for its first leader. */
  async start(ids: readonly string[], random: SeededRandom): Promise<void> {
    const founded = foundedBy(ids);
    for (const id of ids) {
      const log = await memoryRaftLog(founded, { voters: [...ids], learners: [] });
      this.#managers.push(new Manager(this.#options(id, log, new SeededRandom(random.uint32()))));
    }
    for (const manager of this.#managers) manager.start();
    this.#managers[0]!.runner.campaign();
    await until("a leader works", () => this.work !== undefined, ELECTION_LIMIT_MS, LOOK_MS);
  }

  /** The store of one manager, for checks. It is the same store whichever manager leads. */
  get truth(): MemoryStore {
    return this.#managers.at(-1)!.store;
  }

  get leader(): Manager {
    return must(this.#leading(), "a leader");
  }

  get work(): LeaderWork | undefined {
    return this.#leading()?.leaderWork;
  }

  /** The newest Raft term. Each election raises it. */
  get term(): number {
    return Math.max(...this.#managers.map(({ runner }) => runner.node.status().term));
  }

  /**
   * Breaks the leader's connections to the other managers until they have elected another leader.
   * The old leader then learns of the new term, ends its agents' sessions and follows.
   */
  async elect(): Promise<void> {
    const { nodeId } = this.leader;
    this.#isolated = nodeId;
    for (const [id, inbox] of this.#inboxes) if (id !== nodeId) inbox.peerClosed(nodeId);
    const others = this.#managers.filter((manager) => manager.nodeId !== nodeId);
    let dueMs = realClock.monotonic() + SPLIT_VOTE_MS;
    let splits = 0;
    const isElected = () => {
      if (this.#leading()) return true;
      if (realClock.monotonic() < dueMs) return false;
      others[splits++ % others.length]!.runner.campaign();
      dueMs = realClock.monotonic() + SPLIT_VOTE_MS;
      return false;
    };
    await until("another leader", isElected, ELECTION_LIMIT_MS, LOOK_MS);
    this.#isolated = undefined;
    const old = this.#managers.find((manager) => manager.nodeId === nodeId)!;
    await until("the old leader follows", () => !old.runner.leading, ELECTION_LIMIT_MS, LOOK_MS);
  }

  async stop(): Promise<void> {
    for (const manager of this.#managers) await manager.stop();
  }

  #leading(): Manager | undefined {
    return this.#managers.find(({ runner, nodeId }) => runner.leading && nodeId !== this.#isolated);
  }

  #deliver(messages: readonly Message[]): void {
    for (const message of messages) {
      if (message.from === this.#isolated || message.to === this.#isolated) continue;
      this.#inboxes.get(message.to)?.receive(message);
    }
  }

  #options(nodeId: string, log: ManagerOptions["log"], random: SeededRandom): ManagerOptions {
    return {
      nodeId,
      addr: addressOf(nodeId),
      log,
      openTransport: (inbox) => {
        this.#inboxes.set(nodeId, inbox);
        return {
          send: (messages) => void setImmediate(() => this.#deliver(messages)),
          setPeers: () => {},
          connected: (id) => id !== this.#isolated && nodeId !== this.#isolated,
          close: () => this.#inboxes.delete(nodeId),
        };
      },
      dialer: {
        connect: () => Promise.reject(new FleetError("unavailable", "calls go to the leader only")),
      },
      trust: {} as ManagerOptions["trust"],
      external: {} as ManagerOptions["external"],
      clock: realClock,
      random,
      logger,
      defer: (fn) => void setImmediate(fn),
      knownManagers: [],
      joinedIndex: 0,
      tickMs: TICK_MS,
      startLeaderWork: (manager, group) =>
        startClusterWork(group, {
          store: manager.store,
          writer: manager.writer,
          clock: realClock,
          random,
          logger,
          managers: () => manager.members().map(({ nodeId, addr }) => ({ nodeId, addr })),
          caDigest: () => "",
          caIssuer: () => ({ Subject: "ca", PublicKey: "key" }),
        }),
      features: FEATURES,
      onBlocked: () => {},
      onFailure: reportError,
      onRemoved: () => {},
    };
  }
}

function addressOf(nodeId: string): string {
  return `${nodeId}:2377`;
}

/** The first objects of a cluster with the managers `ids`. */
function foundedBy(ids: readonly string[]): TestCluster {
  const cluster = new TestCluster();
  const spec = initialClusterSpec(undefined);
  cluster.write((tx) => {
    tx.create("cluster", {
      ID: "cluster",
      Spec: { ...spec, Raft: { ...spec.Raft, ElectionTick: ELECTION_TICKS } },
      RootCA: { CACert: "", JoinTokens: { Worker: "", Manager: "" } },
    });
    for (const id of ids) {
      tx.create("node", {
        ID: id,
        Spec: { Labels: {}, Role: "manager", Availability: "active" },
        Status: { State: "unknown" },
        Role: "manager",
        ManagerAddr: addressOf(id),
      });
    }
  });
  return cluster;
}
