import { sleep, Sleeper, untilBeat } from "../../base/clock.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import { Group } from "../../base/group.ts";
import type { Random } from "../../base/random.ts";
import { isKnown } from "../../core/dispatcher/status_updates.ts";
import { type NodePast, pastOf, type Stamp } from "../../model/nodes/node_past.ts";
import type { Assignments, FromAgent, FromDispatcher } from "../../model/calls/session.ts";
import type { DialEngine } from "../exchange/engine_request.ts";
import { NodeExchanges, type OwnAnswers } from "../exchange/node.ts";
import { answering } from "../exchange/node_calls.ts";
import type {
  AgentData,
  AgentExecutor,
  AgentFloating,
  AgentNetworks,
  AgentProxy,
  OpenSession,
  SessionOpener,
} from "./agent_ports.ts";
import { DescriptionNews, type OwnCertificate } from "./description_news.ts";
import { type ConnectionCounter, Draining } from "./draining.ts";
import { keepEnded } from "./ended_tasks.ts";
import { EngineWatch } from "./engine_watch.ts";
import type { LeasePorts } from "./lease_ports.ts";
import { type AssignmentStorage, LastAssignments } from "./last_assignments.ts";
import { Resumption, type WaitingTask } from "./resumption.ts";
import { wrappedExecutor } from "./wrapped_executor.ts";
import { NodeLeases } from "./node_leases.ts";
import { afterShutdown } from "./cancelled_shutdown.ts";
import { StopAnnouncer } from "./stop_announcer.ts";
import type { NodeStop } from "../../model/data/planned_stop.ts";
import { StartOrder } from "./start_order.ts";
import type { Awaited } from "../../core/task/start_order.ts";
import { StatusReporter } from "./status_reporter.ts";
import type { TaskStore } from "./task_store.ts";
import { type ListVolumes, tellVolumes } from "./volume_news.ts";
import { type LocalTask, Worker } from "./worker.ts";
import type { Runtime } from "../runtime.ts";
import { Restarts } from "./restarts.ts";
import { DOWN, isDown, isUp, takesTraffic } from "../../model/tasks/task_restarts.ts";
import { withWholeAssignments } from "./whole_assignments.ts";
import { PowerCuts } from "./power_cuts.ts";
import { dataNames } from "../../model/data/task_data.ts";
import { slotName, type TaskStatus } from "../../model/tasks/task.ts";

export interface AgentOptions extends Runtime {
  readonly transport: SessionOpener;
  readonly executor: AgentExecutor;
  readonly store: TaskStore;
  /** If absent, a restarted agent has only its tasks until a manager answers. */
  readonly storage?: AssignmentStorage;
  readonly floating?: AgentFloating | undefined;
  readonly random: Random;
  readonly networks?: AgentNetworks;
  readonly proxy?: AgentProxy | undefined;
  /**
   * Watches standalone containers that are attached to networks of the cluster, until the signal
   * aborts.
   */
  readonly attached?: (signal: AbortSignal) => Promise<void>;
  /**
   * Connects to the engine to serve requests from managers (`src/roles/exchange`). If absent, the
   * node answers no such requests.
   */
  readonly dialEngine?: DialEngine;
  /**
   * Counts the open connections of tasks. If absent, tasks are stopped without waiting for their
   * connections to close.
   */
  readonly connections?: ConnectionCounter;
  /** Answers managers' requests about this node itself. */
  readonly answers?: OwnAnswers;
  /** If absent, the leader asks this node for its volumes every minute. */
  readonly listVolumes?: ListVolumes | undefined;
  /** If absent, tasks start with whatever data they find. */
  readonly data?: AgentData | undefined;
  /** If absent, the node takes no lease and is no witness. */
  readonly leases?: LeasePorts | undefined;
  /** Asks the leader what this node's tasks wait for. If absent, only local dependencies count. */
  readonly askAwaited?: () => Promise<Awaited>;
  readonly onSession: (session: Extract<FromDispatcher, { type: "session" }>) => void;
  /** Gets the cluster's time, if this node is a manager. */
  readonly onTime?: (steadyMs: number) => void;
  /** This node's certificate; its details are included in the node's description. */
  readonly tls?: OwnCertificate;
}

/**
 * Exponential backoff for reconnects: the maximum delay starts at `FIRST_BACKOFF_MS` and doubles
 * with each failure, up to `LAST_BACKOFF_MS`. The actual delay is a random value between 50% and
 * 100% of the maximum, so that agents do not all reconnect at once.
 */
const FIRST_BACKOFF_MS = 100;
const LAST_BACKOFF_MS = 8_000;
/** After this many failures in a row, each further failure is logged as a warning. */
const QUIET_FAILURES = 3;
/** How long the leader may take to answer a hello. After that, the agent opens another session. */
const HELLO_TIMEOUT_MS = 10_000;
/** Retry delay after a failure to remove orphaned containers (containers that have no task). */
const SWEEP_RETRY_MS = 5_000;

/**
 * The worker side of a node. Keeps a session with the leader whenever possible. Without a session,
 * the agent continues to run the last assigned tasks.
 */
export class Agent {
  readonly worker: Worker;
  readonly #options: AgentOptions;
  readonly #reporter: StatusReporter;
  readonly #exchanges: NodeExchanges | undefined;
  readonly #draining: Draining | undefined;
  readonly #leases: NodeLeases | undefined;
  readonly #last: LastAssignments | undefined;
  readonly #restarts: Restarts;
  readonly #order: StartOrder;
  readonly #announcer: StopAnnouncer;
  readonly #powerCuts: PowerCuts | undefined;
  /** The node's own tasks whose traffic it has changed since it lost the managers, by id. */
  readonly #serving = new Map<string, boolean>();
  /** Whether the open session has brought a complete set of assignments. */
  #isAssigned = false;
  #countsRestarts = true;
  /** The stamp of the last assignments. */
  #stamp: Stamp | undefined;
  #resumption: Resumption | undefined;
  #session: OpenSession | undefined;
  #news: DescriptionNews | undefined;
  #group: Group | undefined;
  #sessionError: unknown;

  constructor(options: AgentOptions) {
    this.#options = options;
    this.#reporter = new StatusReporter(options.clock);
    const { executor, store, clock, logger } = options;
    const { dialEngine, answers, connections } = options;
    const isServed = (id: string) => options.networks?.isServed?.(id) ?? true;
    const draining = connections && new Draining({ connections, isServed, clock, logger });
    this.#draining = draining;
    const leases = this.#leases = options.leases &&
      new NodeLeases({ ...options, ...options.leases, ping: () => this.#reporter.ping() });
    if (dialEngine) {
      this.#exchanges = new NodeExchanges({
        dialEngine,
        answers: answers && answering([leases?.calls() ?? {}], { others: answers }),
        containerOf: (id) => this.worker.containerOf(id),
        clock,
        logger,
      });
    }
    const { storage } = options;
    this.#last = storage && new LastAssignments({ storage, clock, logger });
    const explainingStops = afterShutdown(options.leases?.storage, clock.now());
    const resuming = wrappedExecutor(
      executor,
      (task, plain) => {
        const controller = explainingStops(plain);
        const checked = options.data?.guard(task, controller) ?? controller;
        return this.#resumption?.guard(task, checked) ?? checked;
      },
    );
    this.#restarts = new Restarts({
      clock,
      logger,
      leases,
      executor,
      hasManager: async () => this.#isAssigned && (await leases?.hearsLeader() ?? true),
      areCounted: () => this.#countsRestarts,
      assignments: () => this.#last?.items ?? new Map(),
      tasks: () => this.worker.tasks(),
      stop: (id, signal) => this.worker.stopContainer(id, signal),
    });
    this.#order = new StartOrder({
      clock,
      logger,
      tasks: () => this.worker.tasks().filter(({ task }) => !this.#resumption?.isRefused(task.ID)),
      ask: () => this.#isAssigned ? options.askAwaited?.() : undefined,
      untilServed: (signal) => options.networks?.applied?.(signal),
    });
    const leased = leases?.guard(resuming) ?? resuming;
    this.worker = new Worker({
      restarts: this.#restarts,
      executor: wrappedExecutor(leased, (task, inner) => this.#order.guard(task, inner)),
      store,
      clock,
      logger,
      onStatus: (taskId, status) => {
        this.#reporter.put(taskId, status);
        if (status.State === "accepted") draining?.forget(taskId);
        this.#resumption?.refresh();
        if (!this.#isAssigned) this.#followOwnTask(taskId, status);
      },
      ...(draining ? { drain: (task, status, signal) => draining.wait(task, status, signal) } : {}),
    });
    this.#powerCuts = options.leases && new PowerCuts(options.leases);
    this.#announcer = new StopAnnouncer({
      clock,
      logger,
      worker: this.worker,
      session: () => this.#session,
      storage: options.leases?.storage,
      leasedData: () => leases?.data ?? [],
      isWitness: () => leases?.isWitness ?? false,
    });
  }

  /** Resumes the stored tasks and starts to look for the managers. */
  async start(): Promise<void> {
    this.#leases?.start();
    this.#powerCuts?.noteStart();
    this.#resume();
    await this.worker.start();
    const group = new Group();
    this.#group = group;
    group.go("engine events", (signal) => this.#options.executor.run(signal));
    group.go("session", (signal) => this.#sessions(signal));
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
    this.#news?.refresh();
  }

  #resume(): void {
    const last = this.#last?.load();
    this.#stamp = [...last?.values() ?? []].find((item) => item.kind === "stamp");
    this.#resumption = last && new Resumption(last, {
      ...this.#options,
      tasks: () => this.worker.tasks(),
      veto: (task) => this.#leases?.veto(task),
      running: (signal) => this.#options.executor.runningTaskIds?.(signal),
      order: this.#order,
      replay: (assignments) => {
        this.worker.restoreConfigs(assignments);
        this.#handOut(assignments, () => {});
      },
    });
  }

  /** Passes assignments to all parts but the worker. `done` runs when the kernel has them. */
  #handOut(assignments: Assignments, done: () => void): void {
    this.#options.floating?.apply(assignments);
    this.#options.proxy?.apply(assignments);
    this.#options.networks?.apply(assignments, done);
  }

  /** Without a manager, nobody else tells the node's balancers which of its tasks run. */
  #followOwnTask(id: string, status: TaskStatus): void {
    const item = this.#last?.items.get(`endpoint/${id}`);
    if (this.#resumption || item?.kind !== "endpoint" || item.endpoint.draining) return;
    const serving = takesTraffic(status);
    if (serving === (this.#serving.get(id) ?? item.endpoint.serving)) return;
    this.#serving.set(id, serving);
    const update = [{ ...item, endpoint: { ...item.endpoint, serving } }];
    this.#handOut(
      { kind: "incremental", appliesTo: 0, resultsIn: 0, update, remove: [] },
      () => {},
    );
  }

  /** The tasks that do not run while no manager answers, by id. */
  waitingTasks(): ReadonlyMap<string, WaitingTask> {
    const restarts = this.#isAssigned ? [] : this.#restarts.waiting;
    return new Map([...this.#bannedTasks(), ...this.#resumption?.waiting ?? [], ...restarts]);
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
    return this.#leases?.isRemoved ? "removed" : this.#session ? "session" : "none";
  }

  /** Why the last session ended or did not open; undefined during a session. */
  get sessionError(): unknown {
    return this.#sessionError;
  }

  /** Tells the managers, if possible, that the agent is about to restart. */
  async announceRestart(): Promise<void> {
    await this.#session?.send({ type: "restarting" }).catch(() => {});
  }

  /** Tells the managers, if possible, that this node runs no tasks until it opens a new session. */
  async announceAbsence(): Promise<void> {
    await this.#session?.send({ type: "away" }).catch(() => {});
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
    this.#exchanges?.close();
    await this.worker.close();
    this.#resumption?.end();
    await this.#last?.close();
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

  async #sessions(signal: AbortSignal): Promise<void> {
    const { clock, random, logger } = this.#options;
    let failures = 0;
    while (!signal.aborted) {
      try {
        await this.#oneSession(signal, () => failures = 0);
      } catch (error) {
        if (signal.aborted) return;
        this.#sessionError = error;
        this.#leases?.sessionFailed(error);
        this.#options.networks?.setAlone?.(true);
        for (const { task, status } of this.worker.tasks()) this.#followOwnTask(task.ID, status);
        const level = failures >= QUIET_FAILURES ? "warn" : "info";
        logger.log(level, "no session with the managers; trying again", {
          error: messageOf(error),
        });
      }
      const lastMs = Math.min(LAST_BACKOFF_MS, this.#leases?.maxBackoffMs ?? Infinity);
      const limit = Math.min(FIRST_BACKOFF_MS * 2 ** failures++, lastMs);
      await sleep(clock, limit * (0.5 + random.float() / 2), signal).catch(() => {});
    }
  }

  async #oneSession(signal: AbortSignal, onOpen: () => void): Promise<void> {
    const { transport, executor, clock } = this.#options;
    // Query the engine before opening the session. If the engine is down, no task can run here, so
    // the attempt must fail before the managers see this node connect.
    const news = this.#news = new DescriptionNews(this.#options);
    const description = await news.current(signal);
    await this.#resumption?.stopped(signal);
    const session = await transport.open(signal);
    const group = new Group(signal);
    // Close the session when any loop in the group fails. Otherwise the loop that reads the
    // session's messages would wait for ever.
    if (group.signal.aborted) session.close();
    group.signal.addEventListener("abort", () => session.close(), { once: true });
    this.#session = session;
    try {
      const past = this.#past();
      const isAfterPowerCut = this.#powerCuts?.isRecent;
      const inHello = { ...this.#announcer.inHello, ...(isAfterPowerCut && { isAfterPowerCut }) };
      await session.send({ type: "hello", description, ...(past && { past }), ...inHello });
      const opened = Promise.withResolvers<number>();
      group.go("messages", (inner) =>
        this.#receive(session, group, inner, (periodMs) => {
          this.#sessionError = undefined;
          onOpen();
          opened.resolve(periodMs);
        }));
      group.go("hello", async (inner) => {
        const cancel = clock.after(
          HELLO_TIMEOUT_MS,
          () => opened.reject(new FleetError("timeout", "the leader does not answer the hello")),
        );
        inner.addEventListener("abort", () => opened.reject(inner.reason), { once: true });
        try {
          await opened.promise;
        } finally {
          cancel();
        }
        group.go(
          "statuses",
          (last) => this.#reporter.run((message) => session.send(message), last),
        );
      });
      group.go(
        "description",
        (inner) => news.run(session, description, inner),
      );
      group.go("engine", async (inner) => {
        const { isFrozen, error } = await new EngineWatch(executor, clock).untilGone(inner);
        await news.tellEngineGone(session, isFrozen ? "engine-frozen" : "engine-stopped");
        // A node must not sign off while its containers still write.
        if (!isFrozen && !executor.containersOutliveEngine?.()) await this.announceAbsence();
        throw error;
      });
      await group.wait();
    } finally {
      this.#session = undefined;
      this.#isAssigned = false;
      await group.stop();
    }
  }

  /** Undefined until a leader has stamped the node's assignments. */
  #past(): NodePast | undefined {
    if (!this.#stamp) return undefined;
    const tasks = this.worker.tasks().map(({ task, status }) => ({ ...task, Status: status }));
    return pastOf(this.#stamp, tasks);
  }

  async #receive(
    session: OpenSession,
    group: Group,
    signal: AbortSignal,
    onSession: (heartbeatPeriodMs: number) => void,
  ): Promise<void> {
    const { logger } = this.#options;
    let heartbeatPeriodMs = 0;
    for await (const message of withWholeAssignments(session.messages)) {
      signal.throwIfAborted();
      switch (message.type) {
        case "session": {
          const isFirst = heartbeatPeriodMs === 0;
          heartbeatPeriodMs = message.heartbeatPeriodMs;
          this.#countsRestarts = message.countsRestarts === true;
          this.#announcer.isUnderstood = message.answersStops === true;
          if (isFirst) {
            logger.log("info", "session with the managers", { session: message.sessionId });
            group.go("heartbeat", (inner) => this.#beat(session, () => heartbeatPeriodMs, inner));
            this.#tellVolumes(session, group);
            this.#leases?.sessionOpened();
            this.#powerCuts?.noteSession();
          }
          onSession(heartbeatPeriodMs);
          this.#options.onSession(message);
          break;
        }
        case "ack":
          this.#reporter.acknowledged(message.count);
          break;
        case "time":
          this.#options.onTime?.(message.steadyMs);
          break;
        case "stop-answer":
          this.#announcer.answered(message.answer);
          break;
        case "drained":
          this.#draining?.drained(message.taskId);
          break;
        case "question":
          // `serve` never throws. Do not await it, because an exchange (such as following a log)
          // can last for hours.
          void this.#exchanges?.serve(message, () => session.openExchange(message.requestId));
          break;
        case "assignments":
          if (message.assignments.kind === "complete") this.#reportMissed(message.assignments);
          this.#options.data?.apply(message.assignments);
          if (!this.worker.apply(message.assignments)) {
            throw new FleetError("invalid", "an assignment does not follow the last one");
          }
          this.#stamp = stampAfter(this.#stamp, message.assignments);
          this.#isAssigned = true;
          this.#serving.clear();
          this.#resumption?.end();
          this.#resumption = undefined;
          this.#last?.apply(message.assignments);
          this.#handOut(message.assignments, () => {
            const tell = () =>
              session.send({ type: "applied", sequence: message.assignments.resultsIn });
            // Ignore a send failure after the session has ended: the next session starts with a
            // complete set of assignments.
            (this.#options.proxy?.settled() ?? Promise.resolve()).then(tell).catch(() => {});
          });
          if (message.assignments.kind === "complete") {
            this.#options.networks?.setAlone?.(false);
            group.go("sweep", (inner) => this.#sweep(inner));
          }
          break;
      }
    }
    signal.throwIfAborted();
    throw new FleetError("unavailable", "the manager ended the session");
  }

  /**
   * Reports each status that the managers lack according to their complete set of assignments.
   * Messages of the previous session may have been lost.
   */
  #reportMissed({ update }: Assignments): void {
    for (const item of update) {
      if (item.kind !== "task") continue;
      const status = this.worker.statusOf(item.id);
      if (status && !isKnown(status, item.task.Status)) this.#reporter.put(item.id, status);
    }
  }

  async #beat(session: OpenSession, periodMs: () => number, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const sleeper = new Sleeper(clock, signal);
    for (;;) {
      // Nodes do not all send at once, because each counts its beats from its own start.
      await sleeper.sleep(untilBeat(clock, periodMs()));
      await session.send({ type: "heartbeat" });
    }
  }

  #tellVolumes(session: OpenSession, group: Group): void {
    const { listVolumes, clock } = this.#options;
    if (!listVolumes) return;
    const send = (message: FromAgent) => session.send(message);
    group.go("volumes", (signal) => tellVolumes(listVolumes, send, clock, signal));
  }

  /**
   * Removes orphaned containers (containers that have no task). Tries again after a failure, for
   * example while the engine is unavailable.
   */
  async #sweep(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    for (;;) {
      try {
        return await this.worker.sweep(signal);
      } catch (error) {
        signal.throwIfAborted();
        logger.log("info", "cannot look for containers without a task yet", {
          error: messageOf(error),
        });
        await sleep(clock, SWEEP_RETRY_MS, signal);
      }
    }
  }
}

/** A leader of 0.5.0 sends no stamp, and may have been restored since the last one. */
function stampAfter(before: Stamp | undefined, { kind, update }: Assignments): Stamp | undefined {
  const stamp = update.findLast((item) => item.kind === "stamp");
  return stamp ?? (kind === "complete" ? undefined : before);
}
