import { sleep, untilBeat } from "../../base/clock.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import type { Group } from "../../base/group.ts";
import { newId } from "../../base/ids.ts";
import type { Random } from "../../base/random.ts";
import { bootstrap, type Foundation } from "../../core/control/bootstrap.ts";
import type { ControlContext } from "../../core/control/context.ts";
import type { Message } from "../../core/raft/message.ts";
import { RaftNode } from "../../core/raft/node.ts";
import type { ConfState } from "../../core/raft/types.ts";
import { encodeSnapshot } from "../../core/store/codec.ts";
import { MemoryStore } from "../../core/store/memory_store.ts";
import type { Transaction } from "../../core/store/transaction.ts";
import { CLUSTER_DEFAULTS } from "../../model/cluster/cluster.ts";
import type * as link from "../../model/cluster/raft_link.ts";
import type { RpcDialer } from "../../model/calls/rpc.ts";
import { clusterOf, type View } from "../../model/view.ts";
import type { Trust } from "../node/ports.ts";
import { ControlCalls } from "./control_calls.ts";
import type { ExternalCa } from "./external_ca.ts";
import { GroupAsker, type GroupView, MEMBERS_ROUTE } from "./group_view.ts";
import { Lead } from "./lead.ts";
import { LeaderCalls, notLeader } from "./leader_calls.ts";
import type { LeaderWork } from "./leader_work.ts";
import { MemberMemory, type MemoryRecordStorage } from "./member_memory.ts";
import { MemberDoor } from "./member_door.ts";
import { OlderMembers } from "./older_members.ts";
import { Outages } from "./outages.ts";
import { type Address, type Member, Membership, type MembershipOptions } from "./membership.ts";
import { lostAcknowledgedEntries, type RaftLog, RaftRunner } from "./raft_runner.ts";
import { runRoleManager } from "./role_manager.ts";
import { StoreMachine } from "./store_machine.ts";
import { type ContextExtras, WriteContext } from "./write_context.ts";
import { Writer } from "./writer.ts";
import type { MeasuredRuntime } from "../runtime.ts";
import { ClusterClock, type MachineClocks } from "./cluster_clock.ts";
import { withOwnStatuses } from "../../core/store/own_statuses.ts";
import type { TaskStatus } from "../../model/tasks/task.ts";
import { migrateStore } from "./migrate_store.ts";

export type RaftInbox = link.RaftInbox<Message>;
export type ManagerTransport = link.RaftTransport<Message>;

export interface ManagerOptions
  extends
    MeasuredRuntime,
    MachineClocks,
    Pick<MembershipOptions, "nodeId" | "addr" | "tickMs" | "knownManagers" | "joinedIndex"> {
  readonly log: RaftLog & MemoryRecordStorage;
  readonly openTransport: (inbox: RaftInbox, run: link.Run) => ManagerTransport;
  readonly dialer: RpcDialer;
  readonly trust: Trust;
  readonly external: ExternalCa;
  readonly random: Random;
  readonly defer: (fn: () => void) => void;
  readonly features: View["features"];
  /**
   * Starts the work that only the leader does, such as the control loops. If any loop fails, all
   * loops are stopped. The loop that promotes and demotes nodes (`runRoleManager`) is started
   * separately.
   */
  readonly startLeaderWork: (manager: Manager, group: Group) => LeaderWork;
  /**
   * Receives the ids of all nodes that the cluster has blocked (`BlockedNodes`). It is called at
   * startup, and again whenever the cluster object changes.
   */
  readonly onBlocked: (nodeIds: readonly string[]) => void;
  /** Called when this manager cannot continue; the error says why. */
  readonly onFailure: (error: unknown) => void;
  /** Called when this node was removed from the consensus group. */
  readonly onRemoved: () => void;
  /** Called when this manager learns of a new leader, which can be itself. */
  readonly onElected?: (nodeId: string) => void;
}

/** How long a read waits for a majority before it is answered from this node's own state. */
const READ_TIMEOUT_MS = 2_000;
const REACH_TIMEOUT_MS = 4_000;
/**
 * A new leader runs a read barrier before it starts work. If the barrier fails, the leader tries
 * again after this delay.
 */
const FIRST_READ_RETRY_MS = 100;
/** Pause between two parts of a snapshot. Snapshots are not urgent, so writes get priority. */
const SNAPSHOT_PAUSE_MS = 10;
/** How often this manager saves what raft knows about the other members' logs. */
const MEMORY_PERIOD_MS = 5_000;

/**
 * One member of the consensus group, with its copy of the store. The leader also does the work for
 * the whole cluster, such as control loops.
 */
export class Manager {
  readonly store: MemoryStore;
  readonly writer: Writer;
  readonly runner: RaftRunner;
  readonly control: ControlCalls;
  readonly #options: ManagerOptions;
  readonly clock: ClusterClock;
  readonly #transport: ManagerTransport;
  readonly #leaderCalls: LeaderCalls;
  readonly #memory: MemberMemory;
  #cancelMemory: () => void = () => {};
  readonly #lead: Lead;
  readonly #membership: Membership;
  readonly #outages: Outages;
  readonly #older: OlderMembers;
  readonly #door: MemberDoor;
  readonly #group: GroupAsker;
  #stopped = false;
  /** Resolves once the store of a new leader has all entries of earlier terms. */
  #ready: Promise<void> = Promise.resolve();
  #isReady = true;

  constructor(options: ManagerOptions) {
    this.#options = options;
    this.store = new MemoryStore(options.features);
    this.clock = new ClusterClock(options, this.store);
    this.#outages = new Outages(options.clock);
    this.#older = new OlderMembers(this.store);
    this.#membership = new Membership({
      ...options,
      view: this.store,
      runner: () => this.runner,
      connected: (id) => this.#transport.connected(id) && !this.#older.isShutOut(id),
    });
    this.#door = new MemberDoor({
      ...options,
      membership: this.#membership,
      applied: () => this.runner.applied,
    });
    const machine = new StoreMachine(
      this.store,
      () => new Promise((resolve) => void options.clock.after(SNAPSHOT_PAUSE_MS, resolve)),
    );
    const { log, joinedIndex } = options;
    this.#memory = new MemberMemory(log, { joinedIndex, name: newId(options.random) });
    if (this.#memory.confirmed > log.lastIndex()) {
      throw lostAcknowledgedEntries(this.#memory.confirmed, log.lastIndex());
    }
    const snapshot = log.snapshot();
    if (snapshot) machine.restore(snapshot);
    this.#transport = options.openTransport(this.#inbox(), this.#memory.own);
    this.runner = this.#newRunner(machine, snapshot?.meta.index ?? 0);
    const { tracer, defer } = options;
    const { clock } = this;
    this.writer = new Writer({ store: this.store, proposer: this.runner, clock, tracer, defer });
    this.#leaderCalls = new LeaderCalls({
      ...options,
      leader: () => this.runner.leading ? "here" : this.#membership.leader(),
      noLeader: () => this.noLeaderSentence(),
    });
    this.control = new ControlCalls(this, options);
    this.#lead = new Lead({
      ...options,
      leading: () => this.runner.leading && !this.#stopped,
      start: (group) => this.#startLeaderWork(group),
      handOver: () => this.#handOver(),
    });
    this.#group = new GroupAsker({
      clock: options.clock,
      membership: this.#membership,
      own: () => this.ownView(),
      askLeader: (signal) =>
        this.onLeader(MEMBERS_ROUTE, {}, () => Promise.resolve(this.ownView()), signal),
    });
    this.store.onApply(() => {
      this.#announceBlocked();
      this.#takeTiming();
    }, ["cluster"]);
    this.store.onApply(() => this.#updatePeers(), ["node"]);
  }

  /** Handles what the transport receives from the other members. */
  #inbox(): RaftInbox {
    return {
      enquire: (id, run) => this.#door.enquire(id, run.joinedIndex),
      admit: (id, run, format) => {
        this.#door.assertMember(id);
        this.#memory.admit(id, run);
        this.#older.noteHello(id, format);
        this.runner.peerConnected();
      },
      refused: (error) => this.#refused(error),
      receive: (message) => {
        this.#door.assertMember(message.from);
        if (this.#older.isShutOut(message.from)) return;
        this.#membership.noteHeard(message.from);
        this.runner.step(message);
      },
      peerClosed: (id) => this.runner.peerClosed(id),
      unreachable: (id) => this.runner.unreachable(id),
      snapshotSent: (id, ok) => this.runner.snapshotSent(id, ok),
    };
  }

  /** Builds this member's raft node and the loop that drives it. `applied` is the store's index. */
  #newRunner(machine: StoreMachine, applied: number): RaftRunner {
    const options = this.#options;
    const node = new RaftNode({
      id: options.nodeId,
      electionTicks: CLUSTER_DEFAULTS.electionTick,
      heartbeatTicks: CLUSTER_DEFAULTS.heartbeatTick,
      random: options.random,
      applied,
      joinedIndex: options.joinedIndex,
      remembered: this.#memory.remembered(),
    }, options.log);
    this.#membership.conf = node.status().conf;
    return new RaftRunner({
      ...options,
      id: options.nodeId,
      run: this.#memory.own.name,
      node,
      transport: {
        send: (messages) =>
          this.#transport.send(messages.filter(({ to }) => !this.#older.isShutOut(to))),
      },
      machine,
      expectsEntry: () => this.writer.isBusy,
      snapshotInterval: () =>
        clusterOf(this.store)?.Spec.Raft?.SnapshotInterval || CLUSTER_DEFAULTS.snapshotInterval,
      entriesForSlowFollowers: () =>
        clusterOf(this.store)?.Spec.Raft?.LogEntriesForSlowFollowers ||
        CLUSTER_DEFAULTS.logEntriesForSlowFollowers,
      events: {
        onLeadership: (leader, leading) => {
          this.#membership.noteLeader(leader);
          this.#outages.noteChange({ hasLeader: leader !== "" });
          this.#onLeadership(leading);
          if (leader !== "") options.onElected?.(leader);
        },
        onMembers: (conf) => this.#onMembers(conf),
        onRegression: (index) => this.#keepQuietly(() => this.#memory.noteOwnConfirmed(index)),
        onFailure: (error) => options.onFailure(error),
      },
    });
  }

  /** Prepares the empty log of a cluster's first manager, so that it can elect itself. */
  static async found(log: RaftLog, nodeId: string): Promise<void> {
    const data = await encodeSnapshot(new MemoryStore([]).capture(), []);
    log.append({
      entries: [],
      hardState: { term: 1, vote: "", commit: 1 },
      snapshot: { meta: { index: 1, term: 1, conf: { voters: [nodeId], learners: [] } }, data },
    });
  }

  start(): void {
    this.#takeTiming();
    this.#updatePeers();
    this.#announceBlocked();
    this.runner.start();
    this.#noteMemory();
    const { voters } = this.#membership.conf;
    if (voters.length === 1 && voters[0] === this.#options.nodeId) this.runner.campaign();
  }

  /** Writes the first objects of a new cluster. */
  async bootstrap(foundation: Foundation): Promise<void> {
    await this.#untilLeading();
    await this.write((context) => bootstrap(context.tx, context.newId, foundation));
  }

  /**
   * Waits until this manager is the leader, migrates the store, and runs one transaction. Used right
   * after a cluster has been restored, or has been forced to continue with a single manager.
   */
  async reorganise(run: (tx: Transaction) => void): Promise<void> {
    await this.#untilLeading();
    await migrateStore(this);
    await this.write(({ tx }) => run(tx));
  }

  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#cancelMemory();
    this.runner.stop();
    await this.#lead.end();
    this.#leaderCalls.close();
    this.#door.close();
    this.#transport.close();
  }

  #refused(error: FleetError): void {
    if (this.#stopped) return;
    this.runner.stop();
    this.#options.onFailure(error);
  }

  /**
   * Regularly saves what raft knows of the other members' logs. After a restart, this manager can
   * then still recognise members with outdated data.
   */
  #noteMemory(): void {
    const { clock } = this.#options;
    this.#cancelMemory = clock.after(untilBeat(clock, MEMORY_PERIOD_MS), () => {
      this.#keepQuietly(() =>
        this.#memory.note(this.runner.node.remembered(), this.#membership.conf)
      );
      if (!this.#stopped) this.#noteMemory();
    });
  }

  /**
   * Runs the `keep` callback, which saves the log indexes that members have confirmed. Errors such
   * as a full disk are only logged, because this manager can work without the saved indexes.
   */
  #keepQuietly(keep: () => void): void {
    try {
      keep();
    } catch (error) {
      this.#options.logger.log("debug", `not kept: ${messageOf(error)}`);
    }
  }

  /** The leader's work; undefined while this manager does not lead. */
  get leaderWork(): LeaderWork | undefined {
    return this.runner.leading ? this.#lead.work : undefined;
  }

  get external(): ExternalCa {
    return this.#options.external;
  }

  get nodeId(): string {
    return this.#options.nodeId;
  }

  confState(): ConfState {
    return this.#membership.conf;
  }

  /**
   * Returns the raft members as this node sees them. To find out which members are reachable,
   * prefer {@link groupView}, which is more accurate.
   */
  members(): Member[] {
    return this.#membership.members();
  }

  ownView(): GroupView {
    return {
      index: this.runner.applied,
      leading: this.runner.leading,
      members: this.members(),
      silentNodes: this.leaderWork?.silentNodes ?? [],
    };
  }

  /** The leader's view of the group, or this manager's own view if no leader answers. */
  groupView(): Promise<GroupView> {
    return this.#group.view();
  }

  /** Dials a member at another address than the stored one, until the stored one changes. */
  foundAt(member: Address): void {
    this.#membership.foundAt(member);
    this.#updatePeers();
  }

  /** @throws FleetError unless this manager can connect to the other one */
  async reach({ nodeId, addr }: Address): Promise<void> {
    (await this.#options.dialer.connect(addr, {
      expectNodeId: nodeId,
      timeoutMs: REACH_TIMEOUT_MS,
    })).close();
  }

  addressOf(nodeId: string): string | undefined {
    return this.#membership.addressOf(nodeId);
  }

  /**
   * The leader, which may be this manager.
   * @throws FleetError unavailable, naming the managers that cannot be reached
   */
  leader(): Address {
    const leader = this.#membership.leader();
    if (!leader) throw new FleetError("unavailable", this.noLeaderSentence());
    return leader;
  }

  /** Whether the present leader was elected after an outage of the managers. */
  get followsOutage(): boolean {
    return this.#outages.followsOutage;
  }

  noLeaderSentence(): string {
    return this.#membership.noLeaderSentence();
  }

  /**
   * Reads the store linearizably. When no majority answers, reads this node's own state, which may
   * be stale.
   */
  async read<T>(
    readAt: (view: View, nowMs: number) => T,
    ownStatuses?: () => ReadonlyMap<string, TaskStatus> | undefined,
  ): Promise<{ value: T; stale: boolean }> {
    const read = (view: View) => readAt(view, this.clock.now());
    let stale = false;
    try {
      await this.runner.readBarrier(READ_TIMEOUT_MS);
    } catch (error) {
      if (!(error instanceof FleetError && error.kind === "unavailable")) throw error;
      stale = true;
    }
    return { value: stale ? this.#readStale(read, ownStatuses?.()) : read(this.store), stale };
  }

  /**
   * Reads this node's copy of the store, which may be stale. If `read` throws, the error gets a
   * note that the copy may be stale, because an object that is missing here may exist by now.
   */
  #readStale<T>(read: (view: View) => T, own: ReadonlyMap<string, TaskStatus> | undefined): T {
    try {
      return read(withOwnStatuses(this.store, own, this.clock.now()));
    } catch (error) {
      if (!(error instanceof FleetError)) throw error;
      throw new FleetError(
        error.kind,
        `${error.message} as far as this manager knows: no majority of the managers answers`,
      );
    }
  }

  /**
   * Calls `route` on the leader. If this manager is the leader, runs the `here` callback instead.
   */
  onLeader<T>(
    route: string,
    body: unknown,
    here: () => Promise<T>,
    signal?: AbortSignal,
  ): Promise<T | unknown> {
    return this.#leaderCalls.call(route, body, here, signal);
  }

  /** Runs one transaction; this manager must be the leader. */
  write<T>(
    run: (context: ControlContext) => T,
    signal?: AbortSignal,
    extras?: ContextExtras,
  ): Promise<T> {
    if (!this.runner.leading) return Promise.reject(notLeader(this.noLeaderSentence()));
    const write = () =>
      this.writer.write((tx) => run(new WriteContext(tx, this.#options, this, extras)), signal);
    return this.#isReady ? write() : this.#ready.then(write);
  }

  async #untilLeading(): Promise<void> {
    for (let i = 0; i < 200 && !this.runner.leading; i++) await sleep(this.#options.clock, 10);
    if (!this.runner.leading) throw new FleetError("timeout", "the first manager was not elected");
    await this.#ready;
  }

  #onLeadership(leading: boolean): void {
    this.#leaderCalls.leaderChanged();
    void this.#lead.end();
    if (leading) this.#catchUp();
  }

  /**
   * Starts the leader's work once the store has applied all entries of earlier terms, so that the
   * work does not act on stale state. A read barrier waits for those entries.
   *
   * The barrier is retried for as long as this manager leads. It can time out even though this
   * manager is still the leader: followers may answer heartbeats but be slow to store the leader's
   * first entry.
   */
  #catchUp(): void {
    if (this.#stopped) return;
    const ready = this.runner.readBarrier(READ_TIMEOUT_MS);
    this.#ready = ready;
    this.#isReady = false;
    ready.then(() => {
      if (this.#ready === ready) this.#isReady = true;
      this.#lead.begin();
    }, () => {
      this.#options.clock.after(FIRST_READ_RETRY_MS, () => {
        if (this.runner.leading && this.#ready === ready) this.#catchUp();
      });
    });
  }

  #startLeaderWork(group: Group): LeaderWork {
    const { clock, logger, nodeId } = this.#options;
    group.go("clock", (signal) => this.clock.lead(this.writer, signal));
    group.go("role manager", (signal) =>
      runRoleManager({
        nodeId,
        view: this.store,
        writer: this.writer,
        runner: this.runner,
        clock,
        logger,
        reachable: () => this.members(),
        onNodeChange: (act) => this.store.onApply(() => act(), ["node"]),
      }, signal));
    return this.#options.startLeaderWork(this, group);
  }

  #handOver(): void {
    const heir = this.members().find((member) =>
      member.reachable && member.nodeId !== this.#options.nodeId &&
      this.#membership.conf.voters.includes(member.nodeId)
    );
    if (heir) this.runner.transferLeadership(heir.nodeId);
  }

  #onMembers(conf: ConfState): void {
    const wasMember = [...this.#membership.conf.voters, ...this.#membership.conf.learners].includes(
      this.#options.nodeId,
    );
    this.#membership.conf = conf;
    this.#updatePeers();
    const isMember = [...conf.voters, ...conf.learners].includes(this.#options.nodeId);
    if (wasMember && !isMember) this.#options.onRemoved();
  }

  #updatePeers(): void {
    this.#transport.setPeers(this.#membership.peers());
  }

  /**
   * Sets raft's election and heartbeat periods, in ticks, from the cluster's settings, so that all
   * managers use the same periods. The duration of a tick is configured per node.
   */
  #takeTiming(): void {
    const raft = clusterOf(this.store)?.Spec.Raft;
    this.runner.node.setTiming(
      raft?.HeartbeatTick || CLUSTER_DEFAULTS.heartbeatTick,
      raft?.ElectionTick || CLUSTER_DEFAULTS.electionTick,
    );
  }

  #announceBlocked(): void {
    this.#options.onBlocked(Object.keys(clusterOf(this.store)?.BlockedNodes ?? {}));
  }
}
