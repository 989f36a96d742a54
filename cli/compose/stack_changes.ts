import { stackPath } from "@/src/features/stacks/deploy/deployments.client.ts";
import type { VerbContext } from "../verb.ts";

/** Time alone can end a wait, and so can a node's state. */
const MAX_PAUSE_MS = 500;
/** Without word from the manager, the pause begins here and doubles. */
const FIRST_PAUSE_MS = 50;

/** Tells a command when its stack may have changed. */
export class StackChanges {
  readonly #context: Pick<VerbContext, "client" | "env">;
  readonly #path: string;
  readonly #closed = new AbortController();
  #mark: number | undefined;
  #request: Promise<void> | undefined;
  #pauseMs = FIRST_PAUSE_MS;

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
      // A manager of 0.3.0 lacks the route. The next look reports any other failure.
      await env.sleep(this.#pauseMs, signal).catch(() => {});
      this.#pauseMs = Math.min(2 * this.#pauseMs, MAX_PAUSE_MS);
    }
  }
}
