import { abortable } from "../../base/abortable.ts";
import { FleetError } from "../../base/errors.ts";
import type { Answer, Jobs } from "./protocol.ts";
import { type ReaderOptions, ReaderProcess } from "./reader_process.ts";

/** Maximum number of one caller's requests that wait. */
const MAX_WAITING = 32;

interface Caller {
  /** A user or a repository. Callers take turns. */
  readonly name: string;
  readonly signal?: AbortSignal;
}

/** Runs the jobs `J` in a child process, one at a time. Arguments and results must be JSON. */
export class Reader<J extends Jobs> {
  readonly #options: ReaderOptions;
  /** The unfinished requests by caller. The first request of the first caller runs. */
  readonly #queues = new Map<string, (() => void)[]>();
  #process: ReaderProcess | undefined;
  #idle: ReturnType<typeof setTimeout> | undefined;

  constructor(options: ReaderOptions) {
    this.#options = options;
  }

  /** @throws FleetError the job's own, or invalid if the job exceeds a limit */
  async run<K extends keyof J>(
    caller: Caller,
    job: K,
    ...args: Parameters<J[K]>
  ): Promise<Awaited<ReturnType<J[K]>>> {
    const answer = await abortable(this.#ask(caller, { job, args }), caller.signal);
    if ("kind" in answer) throw new FleetError(answer.kind, answer.message);
    return answer.value as Awaited<ReturnType<J[K]>>;
  }

  /** Ends the process. The next request starts another one. */
  async release(): Promise<void> {
    clearTimeout(this.#idle);
    const running = this.#process;
    this.#process = undefined;
    await running?.end();
  }

  async #ask({ name, signal }: Caller, request: unknown): Promise<Answer> {
    await this.#turnOf(name);
    try {
      signal?.throwIfAborted();
      if (this.#process?.hasEnded) await this.release();
      this.#process ??= new ReaderProcess(this.#options);
      return await this.#process.ask(request, signal);
    } finally {
      this.#endTurn(name);
    }
  }

  #turnOf(name: string): Promise<void> {
    const queue = this.#queues.get(name) ?? [];
    if (queue.length > MAX_WAITING) {
      throw new FleetError(
        "unavailable",
        `${MAX_WAITING} of your files wait to be read: try later`,
      );
    }
    clearTimeout(this.#idle);
    return new Promise((begin) => {
      if (this.#queues.size === 0) begin();
      this.#queues.set(name, [...queue, begin]);
    });
  }

  #endTurn(name: string): void {
    const rest = this.#queues.get(name)!.slice(1);
    this.#queues.delete(name);
    if (rest.length > 0) this.#queues.set(name, rest);
    const [next] = this.#queues.values();
    if (next) next[0]!();
    else if (this.#process) {
      this.#idle = setTimeout(() => void this.release(), this.#options.idleMs);
    }
  }
}
