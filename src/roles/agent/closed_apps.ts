/**
 * Keeps the rules of `core/network/closed_apps.ts` in the kernel while a safe update has closed an
 * app. The app's containers start only after the kernel has them.
 */
import { Rest } from "../../base/clock.ts";
import { Semaphore } from "../../base/semaphore.ts";
import {
  type Barrier,
  closingScript,
  localBarrier,
  type LocalBridge,
  OPENING_SCRIPT,
  overlayBarrier,
} from "../../core/network/closed_apps.ts";
import type { Assignments, ClosedApp } from "../../model/calls/session.ts";
import type { Runtime } from "../runtime.ts";

/** `src/adapters/network/closing_host.ts` implements it. */
export interface ClosingHost {
  /** Whether the kernel takes such rules. */
  canClose(signal: AbortSignal): Promise<boolean>;
  /** Undefined if the engine has no bridge of this name. */
  readBridge(name: string, signal: AbortSignal): Promise<LocalBridge | undefined>;
  runScript(script: string, signal: AbortSignal): Promise<void>;
}

/** A container that has just started on a local network reaches its app after at most this time. */
const POLL_MS = 250;
/** The rules are written again this often, because another program may have flushed them. */
const REWRITE_MS = 5_000;

export class ClosedApps {
  readonly #host: ClosingHost;
  readonly #runtime: Runtime;
  /** By stack. */
  readonly #apps = new Map<string, ClosedApp>();
  /** Until the first assignments, the rules of the last agent process stay. */
  #isTold = false;
  #written = { script: "", atMs: 0 };
  readonly #oneAtATime = new Semaphore(1);
  readonly #rest = new Rest();

  constructor(host: ClosingHost, runtime: Runtime) {
    this.#host = host;
    this.#runtime = runtime;
  }

  apply({ kind, update, remove }: Assignments): void {
    if (kind === "complete") {
      this.#apps.clear();
      this.#isTold = true;
    }
    for (const item of update) if (item.kind === "closed") this.#apps.set(item.id, item.app);
    for (const item of remove) if (item.kind === "closed") this.#apps.delete(item.id);
    if (!this.#isIdle()) this.#rest.wake();
  }

  /** @throws Error if the stack is closed, and the kernel refuses the rules */
  async beforeStart(stack: string, signal: AbortSignal): Promise<void> {
    if (this.#apps.has(stack)) await this.#sync(signal);
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#runtime;
    while (!signal.aborted) {
      await this.#sync(signal).catch((error: unknown) => {
        if (!signal.aborted) logger.faults?.note("container-network", error);
      });
      await this.#rest.take(clock, this.#isIdle() ? Infinity : POLL_MS, signal);
    }
  }

  /** For a node that leaves the cluster. */
  async openAll(signal: AbortSignal): Promise<void> {
    this.#apps.clear();
    await this.#sync(signal);
  }

  #isIdle(): boolean {
    return !this.#isTold || (this.#apps.size === 0 && this.#written.script === OPENING_SCRIPT);
  }

  #sync(signal: AbortSignal): Promise<void> {
    return this.#oneAtATime.run(async () => {
      if (this.#isIdle()) return;
      const barriers = await this.#barriers(signal);
      const script = this.#apps.size > 0 ? closingScript(barriers) : OPENING_SCRIPT;
      const atMs = this.#runtime.clock.monotonic();
      if (script === this.#written.script && atMs - this.#written.atMs < REWRITE_MS) return;
      // The node reports a kernel without such rules, so the update's plan has named its networks.
      if (await this.#host.canClose(signal)) await this.#host.runScript(script, signal);
      this.#written = { script, atMs };
    });
  }

  async #barriers(signal: AbortSignal): Promise<Barrier[]> {
    const barriers: Barrier[] = [];
    for (const [stack, app] of [...this.#apps]) {
      barriers.push(overlayBarrier(app));
      for (const name of app.localNetworks) {
        const bridge = await this.#host.readBridge(name, signal);
        if (bridge) barriers.push(localBarrier(stack, app, bridge));
      }
    }
    return barriers;
  }
}
