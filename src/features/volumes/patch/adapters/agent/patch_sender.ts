/** The source's agent in a patch: it starts the helper, and watches and freezes at its request. */
import { hash } from "node:crypto";
import type { Duplex } from "@/src/base/duplex.ts";
import { NewestWins } from "@/src/base/newest_wins.ts";
import { exists } from "../../../disks/adapters/folders.ts";
import { Channel } from "../../../transfer/adapters/framed_channel.ts";
import { failureOf, frameFor } from "../frames.ts";
import type { Compared, CompareJob, Request, SendJob } from "../jobs.ts";
import { runHelper, type StartHelper } from "./helper_process.ts";
import { Hold, type Quietly } from "./hold.ts";
import { IndexFiles } from "./index_files.ts";
import { Watches } from "./watches.ts";

/** Is part of an index's name, so that no helper opens one with other tables or blocks. */
const INDEX_FORMAT = 1;
/** The orders of a freeze may take this fraction of the machine's memory, within these limits. */
const SPOOL = { fraction: 1 / 16, leastBytes: 64 * 1024 * 1024, mostBytes: 512 * 1024 * 1024 };

export interface OutgoingPatch extends Pick<SendJob, "parts" | "quiet"> {
  /** The id of the target. */
  readonly to: string;
  /** The names under which the target keeps the data, if they are others. Such trees have their own index. */
  readonly as?: readonly string[] | undefined;
  /** fleet's own folder. */
  readonly own: string;
  readonly quietly: Quietly;
}

export class PatchSender {
  readonly #start: StartHelper;
  readonly #spoolBytes: number;
  readonly #watches = new Watches();
  readonly #indexes = new IndexFiles();
  readonly #sending = new NewestWins();
  readonly #closed = new AbortController();

  constructor(start: StartHelper, spoolBytes: number = usualSpoolBytes()) {
    this.#start = start;
    this.#spoolBytes = spoolBytes;
  }

  /** Sends one patch to the target at the other end. The target reports how it went. */
  async send(connection: Duplex, patch: OutgoingPatch): Promise<void> {
    const peer = new Channel(connection);
    const key = indexKey(patch.parts.map(({ path }) => path), patch);
    try {
      await this.#sending.run(
        key,
        this.#closed.signal,
        (signal) => this.#run(key, patch, peer, signal),
      );
    } catch (error) {
      void peer.sendBytes(frameFor("peer", failureOf(error)));
      // The target closes first. Otherwise a TCP reset could discard the reason.
      await peer.untilClosed(this.#closed.signal);
    } finally {
      peer.close();
    }
  }

  /**
   * Says for each of the `paths` whether it is as the last patch to the node `to` has sent it. Without
   * an index, none is.
   */
  async compare(
    { paths, to, own }: Pick<OutgoingPatch, "to" | "own"> & Pick<CompareJob, "paths">,
    caller: AbortSignal,
  ): Promise<readonly boolean[]> {
    const key = indexKey(paths, { to });
    return await this.#sending.run(key, caller, async (signal) => {
      const index = await this.#indexes.pathOf(own, key);
      if (!exists(index)) return paths.map(() => false);
      const job: CompareJob = { role: "compare", index, paths };
      return (await runHelper<Compared>({ start: this.#start, job, signal })).unchanged;
    });
  }

  /** Ends the watches and deletes the indexes that no patch has used for long. */
  async expire(own: string, nowMs: number): Promise<void> {
    this.#watches.expire();
    await this.#indexes.expire(own, nowMs);
  }

  async close(): Promise<void> {
    this.#closed.abort();
    this.#watches.close();
    await this.#indexes.close();
  }

  async #run(key: string, patch: OutgoingPatch, peer: Channel, caller: AbortSignal): Promise<void> {
    const { parts, quiet, own, quietly } = patch;
    const index = await this.#indexes.pathOf(own, key);
    const job: SendJob = { role: "send", index, parts, quiet, spoolBytes: this.#spoolBytes };
    const failed = new AbortController();
    const signal = AbortSignal.any([caller, failed.signal]);
    let hold: Hold | undefined;
    const answer = async (request: Request): Promise<object> => {
      switch (request.want) {
        case "notices":
        case "watch":
          return this.#watches.answer(key, request);
        case "hold":
          hold = new Hold(quietly, signal);
          hold.ended.catch((error: unknown) => failed.abort(error));
          return await hold.begun.then(() => ({}));
        case "release":
          return { pauseMs: await hold!.release() };
      }
    };
    // The thaw must not wait for the end of a helper that has failed.
    const onFailure = (error: unknown) => failed.abort(error);
    const onProgress = () => hold?.advanced();
    let hasSucceeded = false;
    try {
      await runHelper({ start: this.#start, job, peer, answer, onProgress, onFailure, signal });
      hasSucceeded = true;
    } finally {
      await hold?.ended.catch(() => {});
      this.#watches.get(key)?.endPatch({ hasSucceeded });
    }
  }
}

function indexKey(paths: readonly string[], { to, as }: Pick<OutgoingPatch, "to" | "as">): string {
  const identity = [INDEX_FORMAT, to, paths, ...as ?? []];
  return hash("sha256", JSON.stringify(identity)).slice(0, 32);
}

const usualSpoolBytes = (): number =>
  Math.min(
    Math.max(SPOOL.fraction * Deno.systemMemoryInfo().total, SPOOL.leastBytes),
    SPOOL.mostBytes,
  );
