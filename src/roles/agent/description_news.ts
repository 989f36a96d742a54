import { untilBeat } from "../../base/clock.ts";
import type { Clock } from "../../base/clock.ts";
import type { Executor } from "../../core/task/controller.ts";
import type { NodeDescription, TLSInfo } from "../../model/node.ts";
import type { FromAgent } from "../../model/session.ts";
import type { Logger } from "../../base/log.ts";
import { boundedDescription } from "../../model/bounded_reports.ts";

/** How often the node's description is checked for changes, as in Docker. */
const DESCRIBE_EVERY_MS = 20_000;

export interface OwnCertificate {
  info(): TLSInfo;
  /** Calls `listener` when the certificate changes. The returned function unsubscribes. */
  onChange(listener: () => void): () => void;
}

interface DescriptionOptions {
  readonly executor: Pick<Executor, "describe">;
  readonly clock: Clock;
  readonly logger?: Logger;
  readonly tls?: OwnCertificate;
}

/** Describes this node to the leader. */
export class DescriptionNews {
  readonly #options: DescriptionOptions;
  #isOutdated = false;
  /** The first description, before it was completed and cut. */
  #known: NodeDescription | undefined;
  #wake: () => void = () => {};

  constructor(options: DescriptionOptions) {
    this.#options = options;
  }

  /** Polls the description without waiting for its turn. */
  refresh(): void {
    this.#isOutdated = true;
    this.#wake();
  }

  /** @throws if the engine does not answer */
  async current(signal: AbortSignal): Promise<NodeDescription> {
    return this.#completed(this.#known = await this.#options.executor.describe(signal));
  }

  #completed(description: NodeDescription): NodeDescription {
    const { tls, logger } = this.#options;
    const { Faults: _, ...rest } = description;
    const Faults = logger?.faults?.listed() ?? {};
    return boundedDescription({
      ...rest,
      ...(tls ? { TLSInfo: tls.info() } : {}),
      ...(Object.keys(Faults).length > 0 ? { Faults } : {}),
    });
  }

  /**
   * Sends the node's description to the leader again whenever it changes, for example when the
   * engine's labels, plug-ins or version change. These changes are found by polling, but a new
   * certificate is reported at once.
   */
  async run(
    session: { send(message: FromAgent): Promise<void> },
    told: NodeDescription,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock } = this.#options;
    let known = this.#known ?? told;
    let toldText = JSON.stringify(told);
    for (;;) {
      const description = this.#completed(known);
      const text = JSON.stringify(description);
      if (text !== toldText) {
        toldText = text;
        await session.send({ type: "hello", description });
        // The certificate may have changed meanwhile.
        continue;
      }
      const restMs = this.#isOutdated ? 0 : untilBeat(clock, DESCRIBE_EVERY_MS);
      if (await this.#untilTlsChange(restMs, signal)) continue;
      this.#isOutdated = false;
      known = await this.#options.executor.describe(signal).catch(() => known);
    }
  }

  /**
   * Resolves to true when the certificate changes, or to false after `ms` without a change.
   * @throws the signal's reason
   */
  #untilTlsChange(ms: number, signal: AbortSignal): Promise<boolean> {
    return new Promise((resolve, reject) => {
      if (signal.aborted) return reject(signal.reason);
      const end = () => {
        cancel();
        unsubscribe();
        signal.removeEventListener("abort", onAbort);
      };
      const onAbort = () => {
        end();
        reject(signal.reason);
      };
      this.#wake = () => {
        end();
        resolve(false);
      };
      const cancel = this.#options.clock.after(ms, this.#wake);
      const unsubscribe = this.#options.tls?.onChange(() => {
        end();
        resolve(true);
      }) ?? (() => {});
      signal.addEventListener("abort", onAbort, { once: true });
    });
  }
}
