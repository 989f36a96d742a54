/** Two nodes on this machine that send each other patches, with real files and no engine. */
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { silentLogger } from "@/src/base/log.ts";
import type { Quiet } from "@/src/features/volumes/freeze/adapters/consistent_reads.ts";
import { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import { contentOf, keyOf } from "@/src/features/volumes/disks/adapters/own_folder.ts";
import type { StartHelper } from "@/src/features/volumes/patch/adapters/agent/helper_process.ts";
import { PatchSender } from "@/src/features/volumes/patch/adapters/agent/patch_sender.ts";
import { partnerOf } from "@/src/features/volumes/patch/adapters/frames.ts";
import type { FetchAll } from "@/src/features/volumes/receive/adapters/receive_requests.ts";
import { startInnerHelper } from "./inner_helper.ts";

export interface PairOptions {
  /** The folders of the two engines. */
  readonly source: string;
  readonly target: string;
  /** By default, the nodes have engines without volumes and containers. */
  readonly nodes?: { readonly source: NodeVolumes; readonly target: NodeVolumes };
  /** By default the helpers run in this process. */
  readonly start?: StartHelper;
  readonly spoolBytes?: number;
}

/** What a test does at the steps of a patch. */
export interface Hooks {
  /** Before the source's helper sends a frame, unless the data is frozen. */
  readonly whileLive?: () => Promise<unknown>;
  readonly beforeFreeze?: () => Promise<unknown>;
  readonly afterThaw?: () => Promise<unknown>;
}

export class PatchPair {
  readonly source: NodeVolumes;
  readonly target: NodeVolumes;
  readonly own: string;
  /** What the source has sent to the target while the data was frozen. */
  bytesInFreeze = 0;
  readonly sender: PatchSender;
  readonly #start: StartHelper | undefined;
  readonly #off = new AbortController();
  readonly #helpers: Promise<void>[] = [];
  #hooks: Hooks = {};
  #isFrozen = false;

  constructor({ source, target, nodes, start, spoolBytes }: PairOptions) {
    this.source = nodes?.source ?? nodeAt(source);
    this.target = nodes?.target ?? nodeAt(target);
    this.own = `${target}/fleet-volumes`;
    this.#start = start;
    this.sender = new PatchSender(start ?? (() => this.#startHere(true)), spoolBytes);
    const readAll = this.source.readAll.bind(this.source);
    this.source.readAll = async (names, quiet, work, signal) => {
      await this.#hooks.beforeFreeze?.();
      this.#isFrozen = true;
      const result = await readAll(names, quiet, work, signal).finally(() =>
        this.#isFrozen = false
      );
      await this.#hooks.afterThaw?.();
      return result;
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.stop();
    await Promise.all([this.sender.close(), this.source.close(), ...this.#helpers]);
  }

  /** Ends all work of both nodes. */
  stop(): void {
    this.#off.abort(new Error("the node is off"));
  }

  directoryOf(name: string, store = "copies"): string {
    return `${this.own}/${store}/${keyOf(this.own, name)}`;
  }

  /** Where the target has these parts in one of its trees. */
  trees(names: readonly string[], tree = "current"): string[] {
    return names.map((name) => contentOf(`${this.directoryOf(name)}/${tree}`, name));
  }

  /** Makes a standby copy. The result also has the bytes that were sent. */
  copy(names: readonly string[], hooks: Hooks = {}) {
    return this.patch(names, "freeze", hooks);
  }

  async patch(
    names: readonly string[],
    quiet: Quiet,
    hooks: Hooks = {},
    unusual: Partial<FetchAll> = {},
  ) {
    this.#hooks = hooks;
    const { signal } = this.#off;
    const offer = { sender: this.sender, to: "b", checkSource: () => Promise.resolve() };
    const ticket = await this.source.offerAll(names, quiet, offer, signal);
    const request = {
      parts: names.map((name) => ({ name, continues: true })),
      store: quiet === "freeze" ? "copies" : "incoming",
      address: "127.0.0.1",
      ticket,
      last: quiet === "use" ? undefined : { at: new Date().toISOString(), from: "a" },
      ...unusual,
    } as const;
    let bytes = 0;
    const start = this.#start ?? (() => this.#startHere(false));
    const run = { start, onBytes: (count: number) => void (bytes += count) };
    return { ...await this.target.received.fetcher.patchAll(request, run, signal), bytes };
  }

  #startHere(isSource: boolean): ReturnType<StartHelper> {
    const helper = startInnerHelper(async (frame) => {
      const isForPeer = frame.length > 4 && partnerOf(frame.subarray(4)) === "peer";
      if (isSource && isForPeer && this.#isFrozen) this.bytesInFreeze += frame.length;
      if (isSource && isForPeer && !this.#isFrozen) await this.#hooks.whileLive?.();
    });
    this.#helpers.push(helper.end());
    return helper;
  }
}

function nodeAt(root: string): NodeVolumes {
  const request = (_: string, path: string) =>
    Promise.resolve(Response.json(path.startsWith("/containers") ? [] : { DockerRootDir: root }));
  return new NodeVolumes({ request } as unknown as EngineApi, root, silentLogger, startInnerHelper);
}

/** Lets files count as settled at once, so that the margin of timestamps hides no fault. */
export function withoutMargin(aheadMs = 150_000): Disposable {
  const { now } = Date;
  Date.now = () => now() + aheadMs;
  return { [Symbol.dispose]: () => void (Date.now = now) };
}
