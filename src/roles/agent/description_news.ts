import { type Clock, untilBeat } from "../../base/clock.ts";
import type { Executor } from "../../core/task/controller.ts";
import type { NodeDescription, TLSInfo } from "../../model/nodes/node.ts";
import type { FromAgent } from "../../model/calls/session.ts";
import type { EngineGone, FaultKind } from "../../base/fault_kinds.ts";
import type { Logger } from "../../base/log.ts";
import { boundedDescription } from "../../model/calls/bounded_reports.ts";
import { OWN_LEVELS } from "../../model/upgrade/format.ts";
import { VOLUME_SUPPORT } from "../../model/upgrade/levels.ts";

/** How often the node's description is checked for changes, as in Docker. */
const DESCRIBE_EVERY_MS = 20_000;
/** An engine that answers pings, but gives no description for this long, is half frozen. */
const DESCRIBE_WITHIN_MS = 60_000;

interface Session {
  send(message: FromAgent): Promise<void>;
}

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
  /** The latest description, before it was completed and cut. */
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
    return this.#completed(await this.#describe(signal));
  }

  async #describe(signal: AbortSignal): Promise<NodeDescription> {
    const { executor, logger } = this.#options;
    this.#known = await executor.describe(signal);
    logger?.faults?.end("engine-stopped");
    logger?.faults?.end("engine-frozen");
    logger?.faults?.end("engine-half-frozen");
    return this.#known;
  }

  /** Tells the leader, if possible, why the node is about to fall silent. */
  async tellEngineGone(session: Session, kind: EngineGone): Promise<void> {
    this.#options.logger?.faults?.end("engine-half-frozen");
    await this.#tell(session, kind);
  }

  /** Sends the latest description with a fault. The engine is not asked. */
  async #tell(session: Session, kind: FaultKind): Promise<void> {
    this.#options.logger?.faults?.note(kind);
    const description = this.#completed(this.#known ?? {});
    await session.send({ type: "hello", description }).catch(() => {});
  }

  #completed(description: NodeDescription): NodeDescription {
    const { tls, logger } = this.#options;
    const { Faults: _, ...rest } = description;
    const Faults = logger?.faults?.listed() ?? {};
    return boundedDescription({
      Levels: OWN_LEVELS,
      ...rest,
      ...(rest.Volumes && { Volumes: { ...VOLUME_SUPPORT, ...rest.Volumes } }),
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
    session: Session,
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
      const cancel = clock.after(DESCRIBE_WITHIN_MS, () => {
        toldText = "";
        void this.#tell(session, "engine-half-frozen");
      });
      known = await this.#describe(signal).catch(() => known).finally(cancel);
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
