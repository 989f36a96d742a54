import type { Clock } from "@/src/base/clock.ts";
import { FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import { fnv32 } from "@/src/base/fnv.ts";
import { Group } from "@/src/base/group.ts";
import { newId } from "@/src/base/ids.ts";
import { silentLogger } from "@/src/base/log.ts";
import { SeededRandom } from "@/src/base/random.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs, ControlMethod, ControlResult } from "@/src/core/control/methods.ts";
import { perform } from "@/src/core/control/perform.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { Change } from "@/src/model/view.ts";
import { type Leader, startClusterWork } from "@/src/roles/manager/cluster_work.ts";
import type { DispatcherServer } from "@/src/roles/manager/dispatcher_server.ts";
import { Outages } from "@/src/roles/manager/outages.ts";
import { type Proposer, Writer } from "@/src/roles/manager/writer.ts";
import { decodeChanges } from "../../support/codec.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { leadVolumes } from "@/src/features/volumes/leader_volumes.leader.ts";
import { leadScaling } from "@/src/features/schedules/load_scaler.leader.ts";
import type { MachineAnswers } from "@/src/roles/manager/lost_agents.ts";
import { ClusterClock } from "@/src/roles/manager/cluster_clock.ts";
import { leadBackups } from "@/src/features/backups/leader/leader_backups.ts";

/** This simulation needs no certificates. */
const NO_ROOTS = {} as ControlContext["roots"];
/** The longest simulated delay before an entry is committed. */
const MAX_COMMIT_MS = 15;

/** The process in which a manager runs, and its machine. */
export interface Seat {
  readonly id: string;
  readonly clock: Clock;
  readonly outages: Outages;
  /** Without a majority, a leader commits nothing. */
  hasMajority(): boolean;
  /** Starts the loops of features. */
  lead(leader: Leader): void;
  readonly machineAnswers?: MachineAnswers;
}

/**
 * Managers with real stores, writers, control loops and dispatchers. The Raft log is simulated,
 * with Raft's guarantees; the simulation in `tests/sim` covers the Raft core. When a leader steps
 * down, its pending proposals may or may not be committed, and no member is told the outcome.
 */
export class Managers {
  readonly #clock: Clock;
  readonly #random: SeededRandom;
  readonly #log: Change[][] = [];
  readonly members: Member[];
  /** The state after all committed entries, for checks. */
  readonly truth = new MemoryStore(FEATURES);
  /** Set if a control loop has ended unexpectedly, or a leader has taken its state for an old one. */
  failure: string | undefined;
  elections = 0;
  /** All members learn of a change of the leader at once, so they share this. */
  outages: Outages;

  /** The control methods that have succeeded, whether a person or the leader called them. */
  readonly performed = new Set<ControlMethod>();

  /** Called when the leader proposes an entry. */
  onPropose: () => void = () => {};

  readonly newStore: () => MemoryStore;
  /** Tells a leader with volumes whether a machine is up, with or without its agent. */
  machineAnswers: (address: string) => boolean = () => false;
  /** Whether the leader also does its work on volumes. */
  readonly hasVolumes: boolean;

  constructor(
    clock: Clock,
    random: SeededRandom,
    count: number,
    options: { readonly newStore?: () => MemoryStore; readonly hasVolumes?: boolean } = {},
  ) {
    this.newStore = options.newStore ?? (() => new MemoryStore(FEATURES));
    this.hasVolumes = options.hasVolumes ?? false;
    this.#clock = clock;
    this.outages = new Outages(clock);
    this.#random = random;
    this.members = Array.from(
      { length: count },
      (_, i) => new Member(this, () => this.#seatApart(`m${i + 1}`)),
    );
  }

  /** A manager that is on no node's machine, and always reaches the others. */
  #seatApart(id: string): Seat {
    return {
      id,
      clock: this.#clock,
      outages: this.outages,
      hasMajority: () => true,
      lead: (leader) => {
        leadScaling(leader);
        if (!this.hasVolumes) return;
        leadVolumes(leader);
        leadBackups(leader);
      },
      ...(this.hasVolumes &&
        { machineAnswers: async ({ address }) => this.machineAnswers(address) }),
    };
  }

  get clock(): Clock {
    return this.#clock;
  }

  get random(): SeededRandom {
    return this.#random;
  }

  get entries(): number {
    return this.#log.length;
  }

  get leader(): Member | undefined {
    return this.members.find((member) => member.leading);
  }

  get work(): DispatcherServer | undefined {
    return this.leader?.work;
  }

  addresses() {
    return this.members.map(({ id }) => ({ nodeId: id, addr: `${id}:2377` }));
  }

  /**
   * Deposes the current leader and elects another member. With `crashed`, the old leader crashes.
   * @param survive whether its uncommitted entries are committed; by default, chance decides
   */
  async elect(crashed: boolean, survive?: boolean): Promise<void> {
    const old = this.leader;
    const others = this.members.filter((member) => member !== old);
    const next = others[Math.floor(this.#random.float() * others.length)]!;
    if (old) await old.lose(crashed, survive);
    this.elections++;
    next.lead();
  }

  /** Makes the first member the leader. */
  start(): void {
    this.members[0]!.lead();
  }

  append(data: Uint8Array): number {
    // Objects are never changed in place, so the replicas can share the decoded changes.
    const changes = decodeChanges(data);
    this.#log.push(changes);
    this.truth.apply(this.#log.length, changes);
    return this.#log.length;
  }

  /** All objects of the cluster. */
  backup(): Change[] {
    const { truth } = this;
    return truth.tableNames.flatMap((table) =>
      [...truth.all(table)].map((object) => ({ op: "create", table, object }) as Change)
    );
  }

  /** Replaces the managers by one that begins with a backup, as `fleet restore` does. */
  async restore(backup: readonly Change[]): Promise<void> {
    await this.stop();
    this.outages = new Outages(this.#clock);
    const commit = (changes: Change[]) => this.truth.apply(this.#log.push(changes), changes);
    const removals = this.backup().map((change): Change => (
      { op: "remove", table: change.table, id: "object" in change ? change.object.ID : "" }
    ));
    commit([...removals, ...backup]);
    const tx = new Transaction(this.truth, this.#clock.now());
    for (const feature of FEATURES) feature.afterRestore?.(tx);
    commit([...tx.changes()]);
    await this.elect(false);
  }

  /** Managers with the entries so far, as from the snapshot of a disk. None of them leads yet. */
  copy(): Managers {
    const copy = new Managers(this.#clock, this.#random, this.members.length, this);
    for (const changes of this.#log) copy.truth.apply(copy.#log.push(changes), changes);
    return copy;
  }

  entry(index: number): readonly Change[] | undefined {
    return this.#log[index - 1];
  }

  /**
   * Runs one transaction on the leader.
   * @throws FleetError of kind "unavailable" if there is no leader
   */
  async write<T>(run: (tx: Transaction) => T): Promise<T> {
    const { leader } = this;
    if (!leader) throw new FleetError("unavailable", "no manager leads");
    return await leader.writer.write(run);
  }

  async call<M extends ControlMethod>(
    method: M,
    args: ControlArgs<M>,
    writer: Pick<Managers, "write"> = this,
  ): Promise<ControlResult<M>> {
    const result = await writer.write((tx) =>
      perform(
        {
          tx,
          nowMs: tx.nowMs,
          newId: () => newId(this.#random),
          randomBytes: (n) => this.#random.bytes(n),
          managers: [],
          roots: NO_ROOTS,
        },
        method,
        args,
      )
    );
    this.performed.add(method);
    return result;
  }

  async stop(): Promise<void> {
    for (const member of this.members) await member.lose(false);
  }
}

export class Member implements Proposer {
  readonly #all: Managers;
  readonly #seat: () => Seat;
  #store: MemoryStore;
  #writer: Writer;
  /** The cluster's time, as this manager's process knows it. */
  clock!: ClusterClock;
  #group: Group | undefined;
  #work: DispatcherServer | undefined;
  #term = 0;
  #waiting: { data: Uint8Array; reject: (error: Error) => void }[] = [];

  constructor(all: Managers, seat: () => Seat) {
    this.#all = all;
    this.#seat = seat;
    this.#store = all.newStore();
    this.restart();
    this.#writer = this.#newWriter();
  }

  /** Forgets what only the process knew. */
  restart(): void {
    this.clock = new ClusterClock(this.#seat(), this.#store);
  }

  #newWriter(): Writer {
    return new Writer({ store: this.#store, proposer: this, clock: this.clock });
  }

  get id(): string {
    return this.#seat().id;
  }

  get store(): MemoryStore {
    return this.#store;
  }

  get leading(): boolean {
    return this.#group !== undefined;
  }

  get writer(): Writer {
    return this.#writer;
  }

  get work(): DispatcherServer | undefined {
    return this.#work;
  }

  /** Applies the committed entries that the store does not have yet. */
  catchUp(): void {
    for (let at = this.#store.index + 1;; at++) {
      const changes = this.#all.entry(at);
      if (!changes) return;
      this.#store.apply(at, changes);
    }
  }

  lead(): void {
    this.catchUp();
    this.#term++;
    const { random } = this.#all;
    const { clock } = this;
    const { outages, lead, machineAnswers, hasMajority } = this.#seat();
    outages.noteChange({ hasLeader: true });
    const group = new Group();
    this.#group = group;
    const writer = this.#writer = this.#newWriter();
    group.go("clock", (signal) => clock.lead(writer, signal));
    this.#work = startClusterWork(group, {
      steadyMs: () => clock.steadyMs,
      store: this.#store,
      writer: this.#writer,
      clock,
      random: new SeededRandom(random.uint32()),
      logger: {
        ...silentLogger,
        log: (_level, message) => {
          if (message.includes("put back in time")) this.#all.failure ??= message;
        },
      },
      followsOutage: outages.followsOutage,
      managers: () => this.#all.addresses(),
      hash: (text) => String(fnv32(text)),
      caDigest: () => "",
      caIssuer: () => ({ Subject: "ca", PublicKey: "key" }),
      confirmLead: async () => {
        if (!hasMajority()) throw new FleetError("unavailable", "no majority answers");
      },
      ...(machineAnswers && { machineAnswers }),
    }, {
      nodeId: this.id,
      perform: (method, args) => this.#all.call(method, args, writer),
      lead,
    });
    group.wait().catch((error: unknown) => {
      // "unavailable" only means that this manager is no longer the leader; any other error is a
      // bug.
      if (this.#group !== group || kindOf(error) === "unavailable") return;
      this.#all.failure ??= `a loop of the leader ended: ${messageOf(error)}`;
    });
  }

  /** Makes this manager step down as leader. With `crashed`, it also loses its store. */
  async lose(crashed: boolean, survive?: boolean): Promise<void> {
    const group = this.#group;
    if (!group) return;
    this.#seat().outages.noteChange({ hasLeader: false });
    this.#group = undefined;
    this.#work = undefined;
    this.#term++;
    const waiting = this.#waiting;
    this.#waiting = [];
    // Any prefix of the uncommitted entries may survive in the new leader's log.
    const share = survive === undefined ? this.#all.random.float() : Number(survive);
    const kept = Math.floor(share * (waiting.length + 1));
    for (const { data } of waiting.slice(0, kept)) this.#all.append(data);
    for (const { reject } of waiting) {
      reject(new FleetError("unavailable", "the lead was lost before the change was committed"));
    }
    await group.stop();
    if (!crashed) return;
    this.#store = this.#all.newStore();
    this.restart();
    this.#writer = this.#newWriter();
  }

  propose(data: Uint8Array): Promise<number> {
    if (!this.leading) {
      return Promise.reject(new FleetError("unavailable", "this manager does not lead"));
    }
    const term = this.#term;
    this.#all.onPropose();
    return new Promise((resolve, reject) => {
      const entry = { data, reject };
      this.#waiting.push(entry);
      const commit = () => {
        if (this.#term !== term) return;
        if (!this.#seat().hasMajority()) return void this.#all.clock.after(MAX_COMMIT_MS, commit);
        this.#waiting = this.#waiting.filter((waiting) => waiting !== entry);
        const index = this.#all.append(data);
        this.catchUp();
        resolve(index);
      };
      this.#all.clock.after(this.#all.random.float() * MAX_COMMIT_MS, commit);
    });
  }
}
