import { stackPath } from "@/src/features/stacks/deploy/deployments.client.ts";
import type { VerbContext } from "../verb.ts";

/** Time alone can end a wait, and so can a node's state. */
const MAX_PAUSE_MS = 500;

/** Tells a command when its stack may have changed. */
export class StackChanges {
  readonly #context: Pick<VerbContext, "client" | "env">;
  readonly #path: string;
  readonly #closed = new AbortController();
  #mark: number | undefined;
  #request: Promise<void> | undefined;

  constructor(context: Pick<VerbContext, "client" | "env">, stack: string) {
    this.#context = context;
    this.#path = `${stackPath(stack)}/changes`;
  }

  /**
   * Returns once the stack has changed since the last call, and at the latest after half a second.
   * @throws the signal's reason
   */
  async next(signal: AbortSignal): Promise<void> {
    const ended = new AbortController();
    const pause = this.#context.env.sleep(MAX_PAUSE_MS, AbortSignal.any([signal, ended.signal]));
    this.#request ??= this.#ask().finally(() => this.#request = undefined);
    await Promise.race([this.#request, pause]).finally(() => ended.abort());
  }

  close(): void {
    this.#closed.abort();
  }

  async #ask(): Promise<void> {
    const { client, env } = this.#context;
    const { signal } = this.#closed;
    try {
      const query = { after: this.#mark };
      this.#mark = (await client.get<{ Mark: number }>(this.#path, { query, signal })).Mark;
    } catch {
      // The next look at the stack reports the failure.
      await env.sleep(MAX_PAUSE_MS, signal).catch(() => {});
    }
  }
}
