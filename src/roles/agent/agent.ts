import { messageOf } from "../../base/errors.ts";
import { Group } from "../../base/group.ts";
import { NodeExchanges } from "../exchange/node.ts";
import { answering } from "../exchange/node_calls.ts";
import { Draining } from "./draining.ts";
import { keepEnded } from "./ended_tasks.ts";
import type { WaitingTask } from "./resumption.ts";
import { wrappedExecutor } from "./wrapped_executor.ts";
import { NodeLeases } from "./node_leases.ts";
import { afterShutdown } from "./cancelled_shutdown.ts";
import { StopAnnouncer } from "./stop_announcer.ts";
import type { NodeStop } from "../../model/data/planned_stop.ts";
import { StartOrder } from "./start_order.ts";
import { StatusReporter } from "./status_reporter.ts";
import { type LocalTask, Worker } from "./worker.ts";
import { Restarts } from "./restarts.ts";
import { DOWN, isDown, isUp } from "../../model/tasks/task_restarts.ts";
import { dataNames } from "../../model/data/task_data.ts";
import { slotName, type TaskStatus } from "../../model/tasks/task.ts";
import { PowerCuts } from "./power_cuts.ts";
import type { AgentOptions } from "./agent_options.ts";
import { CurrentAssignments } from "./current_assignments.ts";
import { Sessions } from "./sessions.ts";

/**
 * The worker side of a node. Keeps a session with the leader whenever possible. Without a session,
 * the agent continues to run the last assigned tasks.
 */
export class Agent {
  readonly worker: Worker;
  readonly #options: AgentOptions;
  readonly #exchanges: NodeExchanges | undefined;
  readonly #leases: NodeLeases | undefined;
  readonly #restarts: Restarts;
  readonly #announcer: StopAnnouncer;
  readonly #powerCuts: PowerCuts | undefined;
  readonly #assignments: CurrentAssignments;
  readonly #sessions: Sessions;
  #group: Group | undefined;

  constructor(options: AgentOptions) {
    this.#options = options;
    const { store, clock, logger, connections } = options;
    const reporter = new StatusReporter(clock);
    const isServed = (id: string) => options.networks?.isServed?.(id) ?? true;
    const draining = connections && new Draining({ connections, isServed, clock, logger });
    const leases = this.#leases = options.leases &&
      new NodeLeases({
        ...options,
        ...options.leases,
        ping: () => reporter.ping(),
        tasks: () => this.worker.tasks(),
      });
    const exchanges = this.#exchanges = this.#newExchanges();
    this.#restarts = this.#newRestarts();
    const order = this.#newStartOrder();
    const worker = this.worker = new Worker({
      restarts: this.#restarts,
      executor: this.#guardedExecutor(order),
      store,
      clock,
      logger,
      onStatus: (taskId, status) => {
        reporter.put(taskId, status);
        leases?.updateWatchdog();
        if (status.State === "accepted") draining?.forget(taskId);
        this.#assignments.statusChanged(taskId, status);
      },
      ...(draining ? { drain: (task, status, signal) => draining.wait(task, status, signal) } : {}),
    });
    const powerCuts = this.#powerCuts = options.leases && new PowerCuts(options.leases, clock);
    this.#announcer = new StopAnnouncer({
      clock,
      logger,
      worker,
      session: () => this.#sessions.current,
      storage: options.leases?.storage,
      leasedData: () => leases?.data ?? [],
      isWitness: () => leases?.isWitness ?? false,
      onPlannedStop: () => leases?.dismissWatchdog(),
      giveUpLease: () => leases?.endWithAgent(),
    });
    this.#assignments = new CurrentAssignments(options, { worker, reporter, order, leases });
    this.#sessions = new Sessions(options, {
      worker,
      assignments: this.#assignments,
      reporter,
      announcer: this.#announcer,
      leases,
      powerCuts,
      draining,
      exchanges,
    });
  }

  #newExchanges(): NodeExchanges | undefined {
    const { dialEngine, answers, clock, logger } = this.#options;
    return dialEngine && new NodeExchanges({
      dialEngine,
      answers: answers && answering([this.#leases?.calls() ?? {}], { others: answers }),
      containerOf: (id) => this.worker.containerOf(id),
      clock,
      logger,
    });
  }

  #newRestarts(): Restarts {
    const { executor, clock, logger } = this.#options;
    const leases = this.#leases;
    return new Restarts({
      clock,
      logger,
      leases,
      executor,
      hasManager: async () =>
        this.#assignments.areFromSession && (await leases?.hearsLeader() ?? true),
      assignments: () => this.#assignments.items,
      tasks: () => this.worker.tasks(),
      stop: (id, signal) => this.worker.stopContainer(id, signal),
    });
  }

  #newStartOrder(): StartOrder {
    const options = this.#options;
    return new StartOrder({
      clock: options.clock,
      logger: options.logger,
      tasks: () =>
        this.worker.tasks().filter(({ task }) => !this.#assignments.resumption?.isRefused(task.ID)),
      ask: () => this.#assignments.areFromSession ? options.askAwaited?.() : undefined,
      untilServed: (signal) => options.networks?.applied?.(signal),
    });
  }

  /** Wraps the guards around each controller, from the inside: data, resumption, leases, order. */
  #guardedExecutor(order: StartOrder) {
    const options = this.#options;
    const leases = this.#leases;
    const explainingStops = afterShutdown(options.leases?.storage, options.clock.now());
    const resuming = wrappedExecutor(options.executor, (task, plain) => {
      const controller = explainingStops(plain);
      const checked = options.data?.guard(task, controller) ?? controller;
      return this.#assignments.resumption?.guard(task, checked) ?? checked;
    });
    const leased = leases?.guard(resuming) ?? resuming;
    return wrappedExecutor(leased, (task, inner) => order.guard(task, inner));
  }

  /** Resumes the stored tasks and starts to look for the managers. */
  async start(): Promise<void> {
    this.#leases?.start();
    this.#powerCuts?.noteStart();
    this.#assignments.resume();
    await this.worker.start();
    this.#leases?.resumeWatchdog();
    const group = new Group();
    this.#group = group;
    group.go("engine events", (signal) => this.#options.executor.run(signal));
    group.go("session", (signal) => this.#sessions.run(signal));
    const { networks, attached, proxy } = this.#options;
    group.go(
      "ended tasks",
      (signal) => keepEnded({ ...this.#options, worker: this.worker }, signal),
    );
    if (networks) group.go("overlay networks", (signal) => networks.run(signal));
    if (proxy) group.go("web proxy", (signal) => proxy.run(signal));
    const { floating, data, executor } = this.#options;
    if (data) group.go("data", (signal) => data.run(executor, signal));
    if (floating) group.go("floating addresses", (signal) => floating.run(signal));
    if (attached) group.go("attached containers", (signal) => attached(signal));
    group.wait().catch((error: unknown) => {
      this.#options.logger.faults?.note("agent-part-ended", error);
      this.#options.logger.log("error", "the agent's loops ended", { error: messageOf(error) });
    });
  }

  /** Sends the node's description now if it has changed. */
  describeAgain(): void {
    this.#sessions.describeAgain();
  }

  /** The tasks that do not run while no manager answers, by id. */
  waitingTasks(): ReadonlyMap<string, WaitingTask> {
    const restarts = this.#assignments.areFromSession ? [] : this.#restarts.waiting;
    const resuming = this.#assignments.resumption?.waiting ?? [];
    return new Map([...this.#bannedTasks(), ...resuming, ...restarts]);
  }

  /** The tasks that this node has stopped, or does not start, because it has no lease. */
  *#bannedTasks(): Iterable<[string, WaitingTask]> {
    for (const { task, status } of this.worker.tasks()) {
      if (task.DesiredState !== "running" || status.State === "complete" || isUp(status)) continue;
      const names = dataNames(task);
      const ban = names.length > 0 && this.#leases?.banOf(names);
      if (ban) yield [task.ID, { Name: slotName(task), Reason: ban.reason }];
    }
  }

  /** The statuses of the {@link waitingTasks}, each with the reason as its error. */
  waitingStatuses(): Map<string, TaskStatus> {
    const statuses = new Map<string, TaskStatus>();
    for (const [id, { Reason }] of this.waitingTasks()) {
      const status = this.worker.statusOf(id);
      if (!status) continue;
      const Message = isDown(status) ? status.Message! : DOWN.waiting;
      statuses.set(id, { ...status, State: "running", Message, Err: Reason });
    }
    return statuses;
  }

  /** How this node stands with the managers. */
  contact(): "session" | "none" | "removed" {
    return this.#leases?.isRemoved ? "removed" : this.#sessions.current ? "session" : "none";
  }

  /** Why the last session ended or did not open; undefined during a session. */
  get sessionError(): unknown {
    return this.#sessions.error;
  }

  /** Tells the managers, if possible, that the agent is about to restart. */
  async announceRestart(): Promise<void> {
    // The next agent can be of a version that would not move the watchdog's deadlines.
    this.#leases?.dismissWatchdog();
    await this.#sessions.maybeSend({ type: "restarting" });
  }

  /** Tells the managers, if possible, that this node runs no tasks until it opens a new session. */
  async announceAbsence(): Promise<void> {
    await this.#sessions.maybeSend({ type: "away" });
  }

  /** Announces that the agent ends, and makes a shutdown's last copy. Call `stop` afterwards. */
  prepareStop(stop: NodeStop): Promise<void> {
    this.#powerCuts?.noteEnd();
    return this.#announcer.run(stop);
  }

  /** Closes the session and stops the background loops; containers keep running. */
  async stop(): Promise<void> {
    this.#leases?.close();
    await this.#group?.stop();
    this.#powerCuts?.close();
    this.#exchanges?.close();
    await this.worker.close();
    await this.#assignments.close();
  }

  /**
   * Starts the agent, and stops it when `signal` aborts.
   * @throws the error of a loop that ended unexpectedly
   */
  async run(signal: AbortSignal): Promise<void> {
    await this.start();
    const { promise, resolve } = Promise.withResolvers<void>();
    if (signal.aborted) resolve();
    signal.addEventListener("abort", () => resolve(), { once: true });
    try {
      await Promise.race([promise, this.#group?.wait()]);
    } finally {
      await this.stop();
    }
  }

  /** This node's tasks and their containers, according to the agent's local state. */
  localTasks(): LocalTask[] {
    return this.worker.localTasks();
  }
}
