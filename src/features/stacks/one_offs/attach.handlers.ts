/**
 * Serves the client of a one-off container from its creation to its removal. It renews a lease,
 * without which the leader removes the container.
 */
import type { Backend } from "@/src/api/backend.ts";
import { answerOfNode } from "@/src/api/node_answer.ts";
import { abortable, pause } from "@/src/base/abortable.ts";
import { chunksOf, close, type Duplex, writeAll } from "@/src/base/duplex.ts";
import { FleetError, messageOf } from "@/src/base/errors.ts";
import { readAnswer, textOf } from "@/src/base/http/answer.ts";
import { frame, readLogFrames } from "@/src/base/log_frames.ts";
import { parseJson } from "@/src/base/parse_json.ts";
import { decode } from "@/src/model/json.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import {
  LEASE_MS,
  type OneOffService,
  type OneOffState,
  oneOffState,
  type Step,
} from "./life_cycle.core.ts";
import { ClientMessage, FRAME, type ManagerMessage, type RunEnd } from "./one_off.model.ts";

/**
 * How often the client gets an empty message. A write detects a dead client even while reading from
 * it is blocked, because the program takes no input.
 */
const BEAT_MS = 2_000;
/** The longest wait for a node and for dependencies. A pull has the node's own limit. */
const MAX_PENDING_MS = 10 * 60_000;
/** The longest time between the end of the output and the node's report of the exit. */
const MAX_REPORT_MS = 30_000;
/** After the loss of the client, the container's input stays open for this long while it stops. */
const MAX_STOP_MS = 60_000;
const MAX_REFUSAL_BYTES = 4_096;
const encoder = new TextEncoder();

/**
 * Runs one session. Resolves when the client has got the exit code, or has vanished. Never throws.
 */
export async function serveOneOff(
  node: Backend,
  service: OneOffService,
  client: Duplex,
  detachKeys?: string,
): Promise<void> {
  await new Session(node, service, client, detachKeys).run();
}

interface Outcome {
  readonly end: RunEnd;
  /** Whether the container outlives the session. */
  readonly stays: boolean;
}

/** After an error or the loss of the client, the container is removed. */
function failedOutcome(error: unknown): Outcome {
  return { end: { Code: 1, Problem: messageOf(error) }, stays: false };
}

/** Whether the program runs, or has run to its own end. */
function hasStarted(state: OneOffState | undefined): boolean {
  if (state?.kind === "ended") return state.hasRun && !state.end.Problem;
  return state?.kind === "running";
}

class Session {
  readonly #node: Backend;
  readonly #service: OneOffService;
  readonly #client: Duplex;
  /**
   * The key sequence with which a client detaches. The engine delays the first key of it, by
   * default Ctrl-P, until it sees the next one.
   */
  readonly #detachKeys: string | undefined;
  readonly #sessionEnded = new AbortController();
  readonly #clientGone = new AbortController();
  /** The connection to the container, once it is attached. */
  readonly #container = Promise.withResolvers<Duplex>();
  /** Settles when all output has gone to the client. */
  #output: Promise<void> | undefined;
  /** When the container's output ended. Infinity until then. */
  #outputEndMs = Infinity;
  #runningTask: Task | undefined;
  #terminalSize: ClientMessage["Size"];
  /** The last reason for waiting that the client has been told. */
  #lastNote: string | undefined;
  /** Settles when the last queued frame is written. */
  #sent: Promise<void> = Promise.resolve();
  /** Makes `#follow` read the container's state again. */
  #wake = (): void => {};

  constructor(node: Backend, service: OneOffService, client: Duplex, detachKeys?: string) {
    this.#node = node;
    this.#service = service;
    this.#client = client;
    this.#detachKeys = detachKeys;
  }

  async run(): Promise<void> {
    const { ID } = this.#service;
    const unwatch = this.#node.watch((changes) => {
      const isOwn = changes.some(({ table, object }) =>
        table === "task" ? object.ServiceID === ID : object.ID === ID
      );
      if (isOwn) this.#wake();
    });
    void this.#every(BEAT_MS, () => this.#tellClient({}));
    void this.#every(LEASE_MS / 4, () => this.#tellLeader("renew"));
    void this.#passInput().catch(() => {}).finally(() => this.#clientGone.abort());
    try {
      const { end, stays } = await abortable(this.#follow(), this.#clientGone.signal)
        .catch(failedOutcome);
      // If no leader answers, the lease ends the container.
      await this.#tellLeader(stays ? "leave" : "remove").catch(() => {});
      await this.#tellClient({ End: end });
      if (!this.#clientGone.signal.aborted) return;
      // The client is lost. The session keeps the container's input open while the container stops,
      // so that the program does not take an input that was cut off for a complete one.
      await Promise.race([
        this.#output?.catch(() => {}),
        pause(MAX_STOP_MS, this.#sessionEnded.signal),
      ]);
    } finally {
      unwatch();
      this.#sessionEnded.abort();
      this.#wake();
    }
  }

  /** Follows the container until it ends, or for a detached container until it has started. */
  async #follow(): Promise<Outcome> {
    // `IsHeld` means that the container starts only once its client is attached. Without it, the
    // container runs detached. `KeepMs` is how long the container stays after its end.
    const { IsHeld, KeepMs } = this.#service.OneOff!;
    const pendingUntilMs = Date.now() + MAX_PENDING_MS;
    while (true) {
      // This comes before the read, so that a change during this round is not missed.
      const { promise: changed, resolve: wake } = Promise.withResolvers<void>();
      this.#wake = wake;
      this.#sessionEnded.signal.throwIfAborted();
      const state = await this.#state();
      if (state?.kind === "waiting") await this.#reportWait(state, pendingUntilMs);
      if (!IsHeld && hasStarted(state)) return { end: { Code: 0 }, stays: true };
      if (state?.kind === "ended") {
        if (state.hasRun) await this.#output;
        return { end: state.end, stays: state.hasRun && KeepMs > 0 };
      }
      const isAttached = this.#output !== undefined;
      if (state?.kind === "prepared" && IsHeld && !isAttached) await this.#attach(state.task);
      if (state?.kind === "running" && !this.#runningTask) {
        this.#runningTask = state.task;
        void this.#resize();
      }
      const hasOutputEnded = this.#outputEndMs < Infinity;
      // This throws if the output has ended with an error.
      if (hasOutputEnded) await this.#output;
      if (Date.now() > this.#outputEndMs + MAX_REPORT_MS) {
        throw new FleetError("unavailable", "its output has ended, and its node reports no exit");
      }
      const timer = setTimeout(wake, BEAT_MS);
      await changed;
      clearTimeout(timer);
    }
  }

  /** Tells the client each new reason for waiting. @throws FleetError timeout */
  async #reportWait(
    { note, isPlaced }: Extract<OneOffState, { kind: "waiting" }>,
    pendingUntilMs: number,
  ): Promise<void> {
    if (note !== this.#lastNote) {
      this.#lastNote = note;
      if (note) await this.#tellClient({ Note: note });
    }
    if (!isPlaced && Date.now() > pendingUntilMs) {
      throw new FleetError("timeout", `it has not started in 10 minutes: ${note ?? "no leader"}`);
    }
  }

  /** The container's state. Undefined if it cannot be read, as during an election. */
  #state(): Promise<OneOffState | undefined> {
    return this.#node.read((view) => oneOffState(view, this.#service.ID), this.#sessionEnded.signal)
      .then(({ value }) => value, () => undefined);
  }

  /** Connects to the prepared container, and only then lets it start, so that no byte is lost. */
  async #attach({ ID: taskId, NodeID, Spec: { ContainerSpec: spec } }: Task): Promise<void> {
    const { signal } = this.#sessionEnded;
    const keys = this.#detachKeys ? `&detachKeys=${encodeURIComponent(this.#detachKeys)}` : "";
    const path = `attach?stream=1&stdout=1&stderr=1&stdin=${spec?.OpenStdin ? 1 : 0}${keys}`;
    const headers = [["upgrade", "tcp"], ["content-length", "0"]] as const;
    const container = await this.#node.exchange({ taskId, method: "POST", path, headers }, signal);
    const answer = await readAnswer(container, signal);
    if (answer.status !== 101 && answer.status !== 200) {
      throw new FleetError("unavailable", await textOf(answer, MAX_REFUSAL_BYTES));
    }
    this.#output = this.#passOutput(answer.body, spec?.TTY === true);
    void this.#output.catch(() => {}).finally(() => {
      this.#outputEndMs = Date.now();
      this.#wake();
    });
    this.#container.resolve(container);
    await this.#tellClient({ Attached: true, Node: NodeID });
    await this.#tellLeader("start");
  }

  async #passOutput(body: AsyncIterable<Uint8Array>, isTerminal: boolean): Promise<void> {
    if (isTerminal) {
      for await (const chunk of body) await this.#send(FRAME.stdout, chunk);
      return;
    }
    for await (const { stream, payload } of readLogFrames(body)) {
      await this.#send(stream === "stdout" ? FRAME.stdout : FRAME.stderr, payload);
    }
  }

  /** Ends when the client does. Input for a program that has ended is dropped. */
  async #passInput(): Promise<void> {
    const container = () => abortable(this.#container.promise, this.#sessionEnded.signal);
    for await (const { stream, payload } of readLogFrames(chunksOf(this.#client))) {
      // The reader calls the frames of type 3 "error". Here they carry the client's messages.
      if (stream !== "error") {
        await writeAll(await container(), payload).catch(() => {});
        continue;
      }
      const message = parseJson(new TextDecoder().decode(payload));
      const { End, Size } = decode(ClientMessage, message, "message");
      if (End) await (await container()).closeWrite().catch(() => {});
      this.#terminalSize = Size ?? this.#terminalSize;
      if (Size) await this.#resize();
    }
  }

  /** Ignores failures, because a terminal of the wrong size can still be used. */
  async #resize(): Promise<void> {
    if (!this.#runningTask || !this.#terminalSize) return;
    const path = `resize?h=${this.#terminalSize.Rows}&w=${this.#terminalSize.Columns}`;
    const request = { taskId: this.#runningTask.ID, method: "POST", path };
    await answerOfNode(this.#node, request, this.#sessionEnded.signal)
      .then((answer) => textOf(answer, MAX_REFUSAL_BYTES)).catch(() => {});
  }

  #tellLeader(step: Step): Promise<null> {
    return this.#node.call("stack.one-off", { id: this.#service.ID, step });
  }

  #tellClient(message: ManagerMessage): Promise<void> {
    return this.#send(FRAME.message, encoder.encode(JSON.stringify(message)));
  }

  /** Writes one frame at a time. Each sender waits, so at most three frames are queued. */
  #send(stream: number, payload: Uint8Array): Promise<void> {
    this.#sent = this.#sent
      .then(() => writeAll(this.#client, frame(stream, payload)))
      .catch(() => {
        this.#clientGone.abort();
        close(this.#client);
      });
    return this.#sent;
  }

  /** Repeats `action` while the session has a client, and ignores its failures. */
  async #every(ms: number, action: () => Promise<unknown>): Promise<void> {
    const signal = AbortSignal.any([this.#sessionEnded.signal, this.#clientGone.signal]);
    while (true) {
      await pause(ms, signal);
      if (signal.aborted) return;
      await action().catch(() => {});
    }
  }
}
