import { close, type Duplex, splice } from "../../base/duplex.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import { answerConnection, type HttpAnswer } from "../../base/http/answer.ts";
import type { ExchangeMessage, ExchangeRequest } from "../../model/calls/exchange.ts";
import type { BulkStream } from "../bulk_streams.ts";
import type { RpcStream } from "../../model/calls/rpc.ts";
import { type DialEngine, requestEngine } from "./engine_request.ts";
import { ResumableDuplex, WINDOW_BYTES } from "./resumable_duplex.ts";
import type { Runtime } from "../runtime.ts";

/**
 * Answers requests that are about the node itself rather than a container. The implementation is in
 * `src/wiring`.
 */
export interface OwnAnswers {
  /**
   * Answers a request about this node. `signal` aborts when the exchange is over for good, but not
   * while the exchange can still be resumed.
   * @throws FleetError forbidden if `path` is not among the paths that nodes serve
   */
  answer(path: string, signal: AbortSignal): Promise<HttpAnswer>;
}

export interface NodeExchangesOptions extends Runtime {
  readonly dialEngine: DialEngine;
  readonly answers?: OwnAnswers | undefined;
  /** Returns the container of a task that is assigned to this node. */
  readonly containerOf: (taskId: string) => string | undefined;
}

/** Maximum number of concurrent exchanges, not counting followed logs. */
const MAX_EXCHANGES = 256;
/**
 * Maximum number of logs that can be followed concurrently. These exchanges have a separate limit
 * because they are long-lived and must not crowd out other exchanges.
 */
const MAX_FOLLOWED = 1_024;
const FOLLOWED_WINDOW_BYTES = 64 * 1024;
const FOLLOWED_LOG = /^logs\?(.*&)?follow=1/;
/**
 * How long an exchange waits to be resumed after its stream broke. This must cover the 15 s that
 * the other side can take to notice a lost connection.
 */
const HOLD_MS = 30_000;
const NOTHING = new Uint8Array(0);

interface Open {
  readonly taskId: string;
  readonly link: ResumableDuplex;
  cancelHold: () => void;
}

/**
 * Handles exchanges on a node. An exchange is a manager's request about one of the node's
 * containers, or about the node itself. Requests are validated, and container requests are passed
 * to the engine.
 */
export class NodeExchanges {
  readonly #options: NodeExchangesOptions;
  readonly #count = { exchanges: 0, followed: 0 };
  /** Exchanges that can be resumed, by id. */
  readonly #open = new Map<string, Open>();

  constructor(options: NodeExchangesOptions) {
    this.#options = options;
  }

  /**
   * Opens a new stream and uses it to begin an exchange, or to resume an exchange whose stream
   * broke. Never throws: a failure is reported on this stream.
   */
  async serve(message: ExchangeMessage, openStream: () => Promise<BulkStream>): Promise<void> {
    const { logger } = this.#options;
    try {
      const { stream, release } = await openStream();
      try {
        if (message.received === undefined) await this.#begin(stream, message);
        else await this.#resume(stream, message);
      } catch (error) {
        stream.cancel(messageOf(error), error instanceof FleetError ? error.kind : "internal");
        throw error;
      } finally {
        release();
      }
    } catch (error) {
      // If no stream could be opened, the manager gives up after its own time limit.
      logger.log("debug", "an exchange with a manager failed", { error: messageOf(error) });
    }
  }

  /** Ends the exchanges that could still be resumed, and aborts their work. */
  close(): void {
    for (const { link } of this.#open.values()) {
      link.fail(new FleetError("unavailable", "this node's agent stops"));
    }
  }

  async #begin(stream: RpcStream, message: ExchangeMessage): Promise<void> {
    const { taskId, path, id, method, headers = [] } = message;
    if (id === undefined || method === undefined) {
      throw new FleetError(
        "unavailable",
        "the manager's fleet is too old for this node: replace its executable (install.sh)",
      );
    }
    const uncount = this.#counted(path);
    // The work depends on this first stream only until the exchange can be resumed on another.
    const work = new AbortController();
    let resumable = false;
    const onBreak = (): void => {
      if (!resumable) work.abort(stream.signal.reason);
    };
    if (stream.signal.aborted) onBreak();
    stream.signal.addEventListener("abort", onBreak, { once: true });
    try {
      const answer = await this.#connect({ taskId, method, path, headers }, work.signal);
      resumable = true;
      const open = this.#keep(id, message, answer);
      void open.link.over.then(() => {
        uncount();
        work.abort(new FleetError("canceled", "the exchange with the manager is over"));
      });
      await this.#continue(open, stream, 0);
    } finally {
      if (!resumable) uncount();
    }
  }

  async #resume(stream: RpcStream, { taskId, id = "", received = 0 }: ExchangeMessage) {
    const open = this.#open.get(id);
    if (open?.taskId !== taskId) throw new FleetError("not-found", "this exchange has ended");
    await this.#continue(open, stream, received);
  }

  #keep(id: string, { taskId, path }: ExchangeMessage, answer: Duplex): Open {
    const link = new ResumableDuplex(({ message }) => {
      open.cancelHold = this.#options.clock.after(
        HOLD_MS,
        () => link.fail(new FleetError("unavailable", message)),
      );
    }, FOLLOWED_LOG.test(path) ? FOLLOWED_WINDOW_BYTES : WINDOW_BYTES);
    const open: Open = { taskId, link, cancelHold: () => {} };
    this.#open.set(id, open);
    void link.over.then(() => {
      open.cancelHold();
      this.#open.delete(id);
      // Close the connection to the engine explicitly: an engine that is not sending anything would
      // never notice that the manager has gone.
      close(answer);
    });
    void splice(link, answer, NOTHING);
    return open;
  }

  async #continue(open: Open, stream: RpcStream, received: number): Promise<void> {
    open.cancelHold();
    // Ignore a send error. It means that the stream is broken, and `attach` below detects that too.
    stream.send({ started: true, received: open.link.received }).catch(() => {});
    await open.link.attach(stream, received);
  }

  /**
   * Forwards a request about a container or about this node. Returns the connection from which the
   * response can be read.
   */
  async #connect(
    { taskId, ...request }: Pick<ExchangeRequest, "taskId" | "method" | "path" | "headers">,
    signal: AbortSignal,
  ): Promise<Duplex> {
    const { dialEngine, answers, containerOf } = this.#options;
    if (taskId === "") {
      if (!answers) {
        throw new FleetError("forbidden", "this node only answers requests about tasks");
      }
      return answerConnection(await answers.answer(request.path, signal));
    }
    const container = containerOf(taskId);
    if (container === undefined) {
      throw new FleetError("not-found", `task ${taskId} has no container on this node`);
    }
    return await requestEngine(dialEngine, container, request, signal);
  }

  /**
   * Counts an exchange towards the limit on concurrent exchanges; followed logs have a separate
   * limit. Call the returned function when the exchange ends.
   * @throws FleetError unavailable
   */
  #counted(path: string): () => void {
    const kind = FOLLOWED_LOG.test(path) ? "followed" : "exchanges";
    const most = kind === "followed" ? MAX_FOLLOWED : MAX_EXCHANGES;
    if (this.#count[kind] >= most) {
      throw new FleetError(
        "unavailable",
        kind === "followed"
          ? `${most} logs of this node are followed already; close some`
          : "this node answers too many requests at once; try again",
      );
    }
    this.#count[kind]++;
    return () => void this.#count[kind]--;
  }
}
