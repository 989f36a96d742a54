/** Keeps a session with the leader whenever possible, and routes its messages. */
import { sleep, Sleeper, untilBeat } from "../../base/clock.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import { Group } from "../../base/group.ts";
import type { Assignments, FromAgent, FromDispatcher } from "../../model/calls/session.ts";
import type { NodeExchanges } from "../exchange/node.ts";
import type { OpenSession } from "./agent_ports.ts";
import { DescriptionNews } from "./description_news.ts";
import type { Draining } from "./draining.ts";
import { EngineWatch } from "./engine_watch.ts";
import type { NodeLeases } from "./node_leases.ts";
import type { StopAnnouncer } from "./stop_announcer.ts";
import type { StatusReporter } from "./status_reporter.ts";
import { tellVolumes } from "./volume_news.ts";
import type { Worker } from "./worker.ts";
import { withWholeAssignments } from "./whole_assignments.ts";
import type { PowerCuts } from "./power_cuts.ts";
import type { AgentOptions } from "./agent_options.ts";
import type { CurrentAssignments } from "./current_assignments.ts";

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

type SessionMessage = Extract<FromDispatcher, { type: "session" }>;

/** The parts of the agent that send or receive messages. */
interface Parts {
  readonly worker: Worker;
  readonly assignments: CurrentAssignments;
  readonly reporter: StatusReporter;
  readonly announcer: StopAnnouncer;
  readonly leases: NodeLeases | undefined;
  readonly powerCuts: PowerCuts | undefined;
  readonly draining: Draining | undefined;
  readonly exchanges: NodeExchanges | undefined;
}

/** One open session, with its loops. */
interface Link {
  readonly session: OpenSession;
  readonly group: Group;
  /** Resolved by the leader's answer to the hello. */
  readonly opened: PromiseWithResolvers<void>;
  /** 0 until the leader has answered the hello. */
  heartbeatPeriodMs: number;
}

/** Opens one session after the other. */
export class Sessions {
  readonly #options: AgentOptions;
  readonly #parts: Parts;
  #current: OpenSession | undefined;
  #news: DescriptionNews | undefined;
  #error: unknown;
  /** Attempts since the leader last answered a hello. */
  #failures = 0;

  constructor(options: AgentOptions, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
  }

  get current(): OpenSession | undefined {
    return this.#current;
  }

  /** Why the last session ended or did not open; undefined during a session. */
  get error(): unknown {
    return this.#error;
  }

  /** Sends the node's description now if it has changed. */
  describeAgain(): void {
    this.#news?.refresh();
  }

  /** Sends a message if a session is open, and ignores a failure. */
  async maybeSend(message: FromAgent): Promise<void> {
    await this.#current?.send(message).catch(() => {});
  }

  async run(signal: AbortSignal): Promise<void> {
    this.#failures = 0;
    while (!signal.aborted) {
      try {
        await this.#runOne(signal);
      } catch (error) {
        if (signal.aborted) return;
        this.#noteFailure(error);
      }
      await this.#backOff(signal);
    }
  }

  #noteFailure(error: unknown): void {
    this.#error = error;
    this.#parts.leases?.sessionFailed(error);
    this.#parts.assignments.goOnAlone();
    const level = this.#failures >= QUIET_FAILURES ? "warn" : "info";
    this.#options.logger.log(level, "no session with the managers; trying again", {
      error: messageOf(error),
    });
  }

  #backOff(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#options;
    const lastMs = Math.min(LAST_BACKOFF_MS, this.#parts.leases?.maxBackoffMs ?? Infinity);
    const limit = Math.min(FIRST_BACKOFF_MS * 2 ** this.#failures++, lastMs);
    return sleep(clock, limit * (0.5 + random.float() / 2), signal).catch(() => {});
  }

  async #runOne(signal: AbortSignal): Promise<void> {
    const { assignments } = this.#parts;
    // Query the engine before opening the session. If the engine is down, no task can run here, so
    // the attempt must fail before the managers see this node connect.
    const news = this.#news = new DescriptionNews(this.#options);
    const description = await news.current(signal);
    await assignments.resumption?.stopped(signal);
    const session = await this.#options.transport.open(signal);
    const group = new Group(signal);
    // Close the session when any loop in the group fails. Otherwise the loop that reads the
    // session's messages would wait for ever.
    if (group.signal.aborted) session.close();
    group.signal.addEventListener("abort", () => session.close(), { once: true });
    this.#current = session;
    try {
      await session.send({ type: "hello", description, ...this.#historyInHello() });
      const link: Link = { session, group, opened: Promise.withResolvers(), heartbeatPeriodMs: 0 };
      group.go("messages", (inner) => this.#receive(link, inner));
      group.go("hello", (inner) => this.#reportOnceOpened(link, inner));
      group.go("description", (inner) => news.run(session, description, inner));
      group.go("engine", (inner) => this.#watchEngine(session, news, inner));
      await group.wait();
    } finally {
      this.#current = undefined;
      assignments.sessionEnded();
      this.#parts.powerCuts?.noteSessionEnd();
      await group.stop();
    }
  }

  /** What the leader must know about the time before this session. */
  #historyInHello() {
    const { assignments, powerCuts, announcer } = this.#parts;
    const past = assignments.past();
    const isAfterPowerCut = powerCuts?.isRecent;
    return {
      ...(past && { past }),
      ...announcer.inHello,
      ...(isAfterPowerCut && { isAfterPowerCut }),
    };
  }

  /** Starts to report statuses when the leader has answered the hello. @throws FleetError timeout */
  async #reportOnceOpened({ session, group, opened }: Link, signal: AbortSignal): Promise<void> {
    const cancel = this.#options.clock.after(
      HELLO_TIMEOUT_MS,
      () => opened.reject(new FleetError("timeout", "the leader does not answer the hello")),
    );
    signal.addEventListener("abort", () => opened.reject(signal.reason), { once: true });
    try {
      await opened.promise;
    } finally {
      cancel();
    }
    const send = (message: FromAgent) => session.send(message);
    group.go("statuses", (inner) => this.#parts.reporter.run(send, inner));
  }

  /** Ends the session when the engine is gone, after telling the leader why. */
  async #watchEngine(
    session: OpenSession,
    news: DescriptionNews,
    signal: AbortSignal,
  ): Promise<void> {
    const { executor, clock } = this.#options;
    const { isFrozen, error } = await new EngineWatch(executor, clock).untilGone(signal);
    await news.tellEngineGone(session, isFrozen ? "engine-frozen" : "engine-stopped");
    // A node must not sign off while its containers still write.
    if (!isFrozen && !executor.containersOutliveEngine?.()) await this.maybeSend({ type: "away" });
    throw error;
  }

  async #receive(link: Link, signal: AbortSignal): Promise<void> {
    const { reporter, announcer, draining, exchanges } = this.#parts;
    for await (const message of withWholeAssignments(link.session.messages)) {
      signal.throwIfAborted();
      switch (message.type) {
        case "session":
          this.#onSession(link, message);
          break;
        case "ack":
          reporter.acknowledged(message.count);
          break;
        case "time":
          this.#options.onTime?.(message.steadyMs);
          break;
        case "stop-answer":
          announcer.answered(message.answer);
          break;
        case "drained":
          draining?.drained(message.taskId);
          break;
        case "question":
          // `serve` never throws. Do not await it, because an exchange (such as following a log)
          // can last for hours.
          void exchanges?.serve(message, () => link.session.openExchange(message.requestId));
          break;
        case "assignments":
          this.#onAssignments(link, message.assignments);
          break;
      }
    }
    signal.throwIfAborted();
    throw new FleetError("unavailable", "the manager ended the session");
  }

  /** The first such message answers the hello. Later ones change the session's settings. */
  #onSession(link: Link, message: SessionMessage): void {
    const { leases, powerCuts } = this.#parts;
    const isFirst = link.heartbeatPeriodMs === 0;
    link.heartbeatPeriodMs = message.heartbeatPeriodMs;
    if (isFirst) {
      this.#options.logger.log("info", "session with the managers", { session: message.sessionId });
      link.group.go("heartbeat", (signal) => this.#beat(link, signal));
      this.#tellVolumes(link);
      leases?.sessionOpened();
      powerCuts?.noteSession();
    }
    this.#error = undefined;
    this.#failures = 0;
    link.opened.resolve();
    this.#options.onSession(message);
  }

  #onAssignments({ session, group }: Link, assignments: Assignments): void {
    this.#parts.assignments.apply(assignments, () => {
      const tell = () => session.send({ type: "applied", sequence: assignments.resultsIn });
      // Ignore a send failure after the session has ended: the next session starts with a
      // complete set of assignments.
      (this.#options.proxy?.settled() ?? Promise.resolve()).then(tell).catch(() => {});
    });
    if (assignments.kind === "complete") group.go("sweep", (signal) => this.#sweep(signal));
  }

  async #beat(link: Link, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const sleeper = new Sleeper(clock, signal);
    for (;;) {
      // Nodes do not all send at once, because each counts its beats from its own start.
      await sleeper.sleep(untilBeat(clock, link.heartbeatPeriodMs));
      await link.session.send({ type: "heartbeat" });
    }
  }

  #tellVolumes({ session, group }: Link): void {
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
        return await this.#parts.worker.sweep(signal);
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
