import { sleep } from "../../base/clock.ts";
import { FleetError } from "../../base/errors.ts";
import type { Group } from "../../base/group.ts";
import { newId } from "../../base/ids.ts";
import { bootstrap, type Foundation } from "../../core/control/bootstrap.ts";
import type { ControlContext } from "../../core/control/context.ts";
import { RaftNode } from "../../core/raft/node.ts";
import type { ConfState } from "../../core/raft/types.ts";
import { encodeSnapshot } from "../../core/store/codec.ts";
import { MemoryStore } from "../../core/store/memory_store.ts";
import type { Transaction } from "../../core/store/transaction.ts";
import { CLUSTER_DEFAULTS } from "../../model/cluster/cluster.ts";
import { clusterOf, type View } from "../../model/view.ts";
import { ControlCalls } from "./control_calls.ts";
import type { ExternalCa } from "./external_ca.ts";
import { GroupAsker, type GroupView, MEMBERS_ROUTE } from "./group_view.ts";
import { Lead } from "./lead.ts";
import { LeaderCalls, notLeader } from "./leader_calls.ts";
import type { LeaderWork } from "./leader_work.ts";
import { lostAcknowledgedEntries, MemberMemory } from "./member_memory.ts";
import { MemberDoor } from "./member_door.ts";
import { OlderMembers } from "./older_members.ts";
import { Outages } from "./outages.ts";
import { type Address, type Member, Membership } from "./membership.ts";
import { RaftRunner } from "./raft_runner.ts";
import type { RaftLog } from "./raft_ports.ts";
import { runRoleManager } from "./role_manager.ts";
import { StoreMachine } from "./store_machine.ts";
import { type ContextExtras, WriteContext } from "./write_context.ts";
import { Writer } from "./writer.ts";
import { ClusterClock } from "./cluster_clock.ts";
import type { TaskStatus } from "../../model/tasks/task.ts";
import { migrateStore } from "./migrate_store.ts";
import { readStore } from "./read_store.ts";
import { CatchUp } from "./catch_up.ts";
import { MemorySaver } from "./memory_saver.ts";
import type { ManagerParts, ManagerTransport, RaftInbox } from "./manager_parts.ts";

export interface ManagerOptions extends ManagerParts {
  /**
   * Starts the work that only the leader does, such as the control loops. If any loop fails, all
   * loops are stopped. The loop that promotes and demotes nodes (`runRoleManager`) is started
   * separately.
   */
  readonly startLeaderWork: (manager: Manager, group: Group) => LeaderWork;
}

const REACH_TIMEOUT_MS = 4_000;
/** Pause between two parts of a snapshot. Snapshots are not urgent, so writes get priority. */
const SNAPSHOT_PAUSE_MS = 10;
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
  readonly #saver: MemorySaver;
  readonly #lead: Lead;
  readonly #membership: Membership;
  readonly #outages: Outages;
  readonly #older: OlderMembers;
  readonly #door: MemberDoor;
  readonly #group: GroupAsker;
  readonly #catchUp: CatchUp;
  #stopped = false;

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
    this.#saver = new MemorySaver(this.#memory, options);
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
    this.#catchUp = new CatchUp({
      clock: options.clock,
      runner: this.runner,
      isStopped: () => this.#stopped,
      onReady: () => this.#lead.begin(),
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
        onRegression: (index) => this.#saver.saveOwnConfirmed(index),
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
    this.#saver.start(this.runner.node, () => this.#membership.conf);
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
    this.#saver.stop();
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

  /** See {@link readStore}. */
  read<T>(
    readAt: (view: View, nowMs: number) => T,
    ownStatuses?: () => ReadonlyMap<string, TaskStatus> | undefined,
  ): Promise<{ value: T; stale: boolean }> {
    return readStore(this, readAt, ownStatuses);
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
    return this.#catchUp.whenReady(write);
  }

  async #untilLeading(): Promise<void> {
    for (let i = 0; i < 200 && !this.runner.leading; i++) await sleep(this.#options.clock, 10);
    if (!this.runner.leading) throw new FleetError("timeout", "the first manager was not elected");
    await this.#catchUp.ready;
  }

  #onLeadership(leading: boolean): void {
    this.#leaderCalls.leaderChanged();
    void this.#lead.end();
    if (leading) this.#catchUp.begin();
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
