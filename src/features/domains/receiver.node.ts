import { Rest } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import type { ReceiverStatus } from "@/src/model/nodes/node.ts";
import type { Runtime } from "@/src/roles/runtime.ts";
import type { ReceiverState } from "./core/state.ts";

/** Returns the newest state, which is undefined if the node needs no receiver. */
type Wanted = () => ReceiverState | undefined;

/** `adapters/receiver_containers.ts` implements it. */
export interface ReceiverHost {
  /** Starts, replaces or removes the receiver. */
  ensure(state: Wanted, signal: AbortSignal): Promise<void>;
  /** Changes the running receiver, also while `ensure` waits for an image. */
  configure(state: Wanted, signal: AbortSignal): Promise<void>;
}

interface Options extends Runtime {
  readonly host: ReceiverHost;
  /** Called when {@link Receiver.status} has changed. */
  readonly onStatus: () => void;
}

const AUDIT_EVERY_MS = 5_000;
/** The pause after a failed start doubles up to this time, because a start can ask a registry. */
const MAX_RETRY_MS = 30_000;
const FIRST_RETRY_MS = 1_000;
const START_TIMEOUT_MS = 10 * 60_000;

/** Keeps this node's receiver running. It is no task, so no placement, pause or drain removes it. */
export class Receiver {
  readonly #options: Options;
  readonly #starts = new Rest();
  readonly #changes = new Rest();
  #state: ReceiverState | undefined;
  /** A receiver stays as it is until the node has its assignments. */
  #isTold = false;
  #runs = false;
  #startProblem: string | undefined;
  #changeProblem: string | undefined;
  #status: ReceiverStatus = {};
  #starting: Promise<unknown> = Promise.resolve();

  constructor(options: Options) {
    this.#options = options;
  }

  get status(): ReceiverStatus {
    return this.#status;
  }

  set(state: ReceiverState | undefined): void {
    const before = this.#state;
    const needsStart = !this.#isTold || before?.image !== state?.image;
    this.#state = state;
    this.#isTold = true;
    if (needsStart) this.#starts.wake();
    if (!isSameJson(before, state)) this.#changes.wake();
  }

  /** Resolves when a start that is under way has ended, with or without success. */
  async started(): Promise<void> {
    await this.#starting;
  }

  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.#keepRunning(signal), this.#keepConfigured(signal)]);
  }

  async #keepRunning(signal: AbortSignal): Promise<void> {
    let retryMs = FIRST_RETRY_MS;
    while (!signal.aborted) {
      const image = this.#state?.image;
      const wasTold = this.#isTold;
      if (wasTold) await (this.#starting = this.#ensure(signal));
      if (image !== this.#state?.image || wasTold !== this.#isTold) continue;
      const hasFailed = this.#startProblem !== undefined;
      const auditMs = this.#state ? AUDIT_EVERY_MS : Infinity;
      await this.#starts.take(this.#options.clock, hasFailed ? retryMs : auditMs, signal);
      retryMs = hasFailed ? Math.min(2 * retryMs, MAX_RETRY_MS) : FIRST_RETRY_MS;
    }
  }

  async #ensure(signal: AbortSignal): Promise<void> {
    const isWanted = this.#state !== undefined;
    const limited = AbortSignal.any([signal, AbortSignal.timeout(START_TIMEOUT_MS)]);
    this.#startProblem = await failureOf(this.#options.host.ensure(() => this.#state, limited));
    this.#runs = isWanted && this.#startProblem === undefined;
    if (!signal.aborted) this.#report();
  }

  async #keepConfigured(signal: AbortSignal): Promise<void> {
    const { host, clock } = this.#options;
    while (!signal.aborted) {
      const state = this.#state;
      this.#changeProblem = state && await failureOf(host.configure(() => this.#state, signal));
      if (signal.aborted) return;
      this.#report();
      if (!isSameJson(state, this.#state)) continue;
      await this.#changes.take(clock, state ? AUDIT_EVERY_MS : Infinity, signal);
    }
  }

  #report(): void {
    const problem = this.#state && (this.#startProblem ?? this.#changeProblem);
    const status = problem ? { Problem: problem } : this.#runs ? { Runs: true } : {};
    if (isSameJson(status, this.#status)) return;
    this.#status = status;
    if (problem) this.#options.logger.log("warn", `the receiver does not work: ${problem}`);
    this.#options.onStatus();
  }
}

const failureOf = (work: Promise<void>): Promise<string | undefined> =>
  work.then(() => undefined, messageOf);
