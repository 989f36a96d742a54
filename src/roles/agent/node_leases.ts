import { FleetError, messageOf } from "../../base/errors.ts";
import { newId } from "../../base/ids.ts";
import type { Random } from "../../base/random.ts";
import type { Executor } from "../../core/task/controller.ts";
import { renewEveryMs } from "../../core/data/failover/lease.ts";
import type { LeaseState, LeaseTerms } from "../../model/data/lease.ts";
import { LEASE_CALLS } from "../../model/calls/lease_calls.ts";
import { saysRemoved } from "../../model/nodes/node_removal.ts";
import type { Task, TaskStatus } from "../../model/tasks/task.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import { dataNames, dataTitle, overlaps } from "../../model/data/task_data.ts";
import { type NodeCalls, serveCalls } from "../exchange/node_calls.ts";
import { HeldLease } from "./held_lease.ts";
import type { Deadline, LeasePorts } from "./lease_ports.ts";
import { type Ban, LeasedTasks } from "./leased_tasks.ts";
import { WitnessDuties } from "./witness.ts";
import type { Runtime } from "../runtime.ts";

/** A leader that takes longer to answer counts as absent. */
const LEADER_TIMEOUT_MS = 2_000;
/** The grace period is short, because a removed node's data fails over at once. */
const REMOVED: Ban = { graceMs: 2_000, reason: "its node was removed from the cluster" };

interface Parts extends LeasePorts, Runtime {
  readonly random: Random;
  /** Resolves to true when the leader answers, and to false if there is no session or it ends. */
  readonly ping: () => Promise<boolean>;
  readonly tasks: () => readonly { readonly task: Task; readonly status: TaskStatus }[];
}

/** A node's part in leases: its own lease, the tasks under it, and its duties as a witness. */
export class NodeLeases {
  readonly #parts: Parts;
  readonly #stop = new AbortController();
  readonly #tasks: LeasedTasks;
  readonly #held: HeldLease;
  readonly #duties: WitnessDuties;
  #turn: string | undefined;
  #ping: Promise<boolean> | undefined;
  /** The callers that wait for `#ping`. Each leaves after {@link LEADER_TIMEOUT_MS}. */
  readonly #listeners = new Set<(isHeard: boolean) => void>();
  #isRemoved = false;
  #isUnread = false;
  /** Whether this agent gives the watchdog its deadlines. */
  #watch: "not yet" | "on" | "dismissed" = "not yet";

  constructor(parts: Parts) {
    const { signal } = this.#stop;
    const hearsLeader = () => this.hearsLeader();
    const banOf = (names: readonly string[]) => this.banOf(names);
    this.#parts = parts;
    this.#tasks = new LeasedTasks({ ...parts, signal, banOf });
    const enforce = () => this.#tasks.enforce();
    this.#held = new HeldLease({
      ...parts,
      signal,
      hearsLeader,
      enforce,
      askWitness: async (witness, limit) => !await parts.door.ask(witness, parts.nodeId, limit),
      onRenewal: () => this.updateWatchdog(),
    });
    this.#duties = new WitnessDuties(parts, parts.clock, hearsLeader);
  }

  /** Returns an executor whose tasks obey the lease. */
  guard(executor: Executor): Executor {
    return this.#tasks.guard(executor);
  }

  /** Resumes what the previous agent process has stored. Call it before any task can start. */
  start(): void {
    for (const part of [this.#held, this.#duties]) {
      try {
        part.start();
      } catch (error) {
        if (part === this.#held) this.#isUnread = true;
        this.#parts.logger.faults?.note("lease-unread", error);
        this.#parts.logger.log("error", "a lease was not resumed", { error: messageOf(error) });
      }
    }
  }

  /**
   * Takes over the watchdog of an agent that has died. Call it once the stored tasks are known.
   * After a planned stop, nothing fails over before the next session, so nothing is watched either.
   */
  resumeWatchdog(): void {
    if (this.#parts.watchdog?.isArmed()) this.#startWatchdog();
  }

  #startWatchdog(): void {
    if (this.#watch === "not yet") this.#watch = "on";
    this.updateWatchdog();
  }

  /** Call it whenever a task may have got a container. */
  updateWatchdog(): void {
    if (this.#watch === "on") this.#parts.watchdog?.setDeadlines(this.#deadlines());
  }

  /** Lets the containers run on without an agent, because the leader knows of a planned stop. */
  dismissWatchdog(): void {
    this.#watch = "dismissed";
    this.#parts.watchdog?.setDeadlines([]);
  }

  /** Call it before the node announces its shutdown. */
  endWithAgent(): void {
    this.#held.endWithAgent();
  }

  #deadlines(): Deadline[] {
    if (!this.#held.terms) return [];
    return this.#parts.tasks().flatMap(({ task, status }) => {
      const containerId = status.ContainerStatus?.ContainerID;
      if (!containerId || isTerminal(status.State)) return [];
      const deadline = this.#held.deadlineOf(dataNames(task));
      return deadline ? { containerId, ...deadline } : [];
    });
  }

  close(): void {
    this.#stop.abort(new FleetError("unavailable", "this node's agent stops"));
    this.#duties.close();
  }

  /** The longest pause between attempts to open a session. Without one, the lease can run out. */
  get maxBackoffMs(): number {
    const { terms } = this.#held;
    return terms ? renewEveryMs(terms.data) : Infinity;
  }

  /** The names of the data under this node's lease. */
  get data(): string[] {
    return this.#held.terms?.data.map(({ Name }) => Name) ?? [];
  }

  get isWitness(): boolean {
    return this.#duties.hasHolders;
  }

  get isRemoved(): boolean {
    return this.#isRemoved;
  }

  /** Undefined if tasks with these volumes and folders may run now. */
  banOf(names: readonly string[]): Ban | undefined {
    return this.#isRemoved ? REMOVED : this.#held.banOf(names);
  }

  /** Whether the task cannot run elsewhere before this node's lease has stopped it here. */
  covers(task: Task): boolean {
    return !this.#isRemoved && this.#leased(task) !== undefined;
  }

  #leased(task: Task): string | undefined {
    return dataNames(task)
      .find((name) => this.#held.terms?.data.some(({ Name }) => overlaps(name, Name)));
  }

  /** Why only a manager may start this task again after a reboot. */
  veto(task: Task): string | undefined {
    if (this.#isRemoved) return REMOVED.reason;
    if (this.#isUnread && !this.#held.terms && dataNames(task).length > 0) {
      return "the stored lease cannot be read, so its data may have failed over to a copy";
    }
    const leased = this.#leased(task);
    return leased && `${dataTitle(leased)} may have failed over to a copy`;
  }

  sessionOpened(): void {
    this.#isRemoved = false;
    this.#startWatchdog();
  }

  /** Stops all tasks with data if a manager says that this node was removed. */
  sessionFailed(error: unknown): void {
    if (this.#isRemoved || !saysRemoved(messageOf(error), this.#parts.nodeId)) return;
    this.#parts.logger.log("warn", "this node was removed: stopping the tasks that have data");
    this.#isRemoved = true;
    this.#tasks.enforce();
  }

  calls(): NodeCalls {
    const whileOpen = <T>(work: () => T): T => {
      this.#stop.signal.throwIfAborted();
      return work();
    };
    return serveCalls(LEASE_CALLS, {
      "lease": () => whileOpen(() => this.#state()),
      "lease-hold": ({ turn, terms }) => whileOpen(() => this.#hold(turn, terms)),
      "witness": ({ holder, secret }) => whileOpen(() => this.#duties.add(holder, secret)),
      "witness-release": ({ holders }) => whileOpen(() => this.#duties.release(holders.split(","))),
      "witness-quiet": ({ holder }) => whileOpen(() => this.#duties.quietMs(holder)),
    });
  }

  #state(): LeaseState {
    const { id = "", witnesses = [] } = this.#held.terms ?? {};
    return { turn: this.#turn = newId(this.#parts.random), id, witnesses };
  }

  /** Refuses terms that would stop the tasks when the cluster only loses its managers. */
  async #hold(turn: string, terms: LeaseTerms): Promise<void> {
    const problem = await this.#held.problemOf(terms);
    if (turn !== this.#turn) throw new FleetError("conflict", "a newer request has come first");
    this.#turn = undefined;
    this.#held.hold(problem === undefined && terms.data.length > 0 ? terms : undefined);
    this.updateWatchdog();
    if (problem !== undefined) throw new FleetError("unavailable", problem);
  }

  /** Whether the leader answers now. An open session proves nothing: it can be half-open. */
  hearsLeader(): Promise<boolean> {
    const askedMs = this.#parts.uptimeMs();
    this.#ping ??= this.#parts.ping().then((isHeard) => {
      this.#ping = undefined;
      if (isHeard) this.#held.renew("leader", askedMs);
      for (const tell of this.#listeners) tell(isHeard);
      return isHeard;
    });
    return new Promise((resolve) => {
      const tell = (isHeard: boolean) => {
        cancel();
        this.#listeners.delete(tell);
        resolve(isHeard);
      };
      const cancel = this.#parts.clock.after(LEADER_TIMEOUT_MS, () => tell(false));
      this.#listeners.add(tell);
    });
  }
}
