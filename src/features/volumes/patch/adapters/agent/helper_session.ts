/** A helper that works within one node. It takes one message after another, until it is closed. */
import { workSampler } from "@/src/adapters/host/process_work.ts";
import { boundAdvanced, sampling } from "@/src/adapters/host/progress.ts";
import { Channel } from "../../../transfer/adapters/framed_channel.ts";
import { frameFor, messagesIn, throwIfFailure } from "../frames.ts";
import type { Batch, CopyJob, EqualFilesJob, Pass, WatchRequest } from "../jobs.ts";
import { type Helper, type StartHelper, STOPPED } from "./helper_process.ts";

export class HelperSession {
  readonly #helper: Helper;
  readonly #channel: Channel;
  readonly #answer: ((request: WatchRequest) => object) | undefined;

  constructor(
    start: StartHelper,
    job: CopyJob | EqualFilesJob,
    answer?: (request: WatchRequest) => object,
  ) {
    this.#helper = start();
    this.#channel = new Channel(this.#helper.connection, STOPPED);
    this.#answer = answer;
    this.#tell(job);
  }

  /** False after a failure, and once the helper has stopped. */
  get isOpen(): boolean {
    return !this.#channel.signal.aborted;
  }

  /**
   * Returns the helper's result. A failure returns at once and closes the session, but the helper
   * can write until it is disposed of.
   * @throws FleetError the helper's
   */
  async call<Result>(message: Pass | Batch, signal: AbortSignal): Promise<Result> {
    const { pid } = this.#helper;
    this.#channel.onProgress = boundAdvanced();
    try {
      signal.throwIfAborted();
      this.#tell(message);
      const result = this.#result<Result>(signal);
      // One call can take minutes to clone a large file.
      return await (pid === undefined ? result : sampling(workSampler(pid), result));
    } catch (error) {
      this.#channel.close();
      throw error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#channel.close();
    await this.#helper.end();
  }

  async #result<Result>(signal: AbortSignal): Promise<Result> {
    while (true) {
      const message = messagesIn(await this.#channel.receiveBytes(signal))[0]!;
      throwIfFailure(message);
      const said = message.value as { readonly result: Result } | WatchRequest;
      if ("result" in said) return said.result;
      this.#tell(this.#answer!(said));
    }
  }

  #tell(value: object): void {
    void this.#channel.sendBytes(frameFor("agent", value));
  }
}
