/** The job of a helper that is both ends of a patch. Its index lasts from pass to pass. */
import { dirname } from "node:path";
import { FleetError, messageOf } from "@/src/base/errors.ts";
import type { BytePath } from "../../../disks/adapters/byte_paths.ts";
import { provesByTime } from "../../../disks/adapters/file_systems.ts";
import { Trees } from "../files/trees.ts";
import type { CopyJob, Notices, Pass } from "../jobs.ts";
import type { Line } from "../line.ts";
import { CopyIndex, RANKS, UNREAD } from "../source/copy_index.ts";
import { ChangeFinder } from "../source/find_changes.ts";
import { newCopyName, recordEntry } from "../source/found_entry.ts";
import { type NewestRows, newestRows } from "../source/rollbacks.ts";
import { sendChanges, type SendContent } from "../source/send_changes.ts";
import { distrustEarlierMountings, type Source } from "../source/source.ts";
import { StampProofs } from "../source/stamp_proofs.ts";
import { lockDirectory } from "../target/tree_edits.ts";
import { ensureRoots, LocalTarget } from "./local_target.ts";

const ALL_PATHS: Notices = { watch: "lost", changed: [], touched: [] };

export async function servePasses(job: CopyJob, line: Line): Promise<never> {
  using index = new CopyIndex(job.index);
  const passes = new Passes(job, index, line);
  while (true) {
    await passes.run(await line.fromAgent<Pass>()).catch(throwWithRoomFact);
    await line.tell({ result: {} });
  }
}

/** The index mostly shares a disk with the copy, and can be the first to find that full. */
function throwWithRoomFact(error: unknown): never {
  if (!messageOf(error).endsWith("database or disk is full")) throw error;
  throw new FleetError("unavailable", messageOf(error), { facts: { lacksRoom: true } });
}

class Passes {
  readonly #job: CopyJob;
  readonly #target: LocalTarget;
  readonly #source: Source;
  readonly #finder: ChangeFinder;
  /** Sorted after a live pass, so that the pause is spared that. */
  #newest: readonly (NewestRows | undefined)[] | undefined;

  constructor(job: CopyJob, index: CopyIndex, line: Line) {
    const roots = job.parts.map(ensureRoots);
    const proves = job.parts.map(({ from }) => provesByTime(from));
    const target = new LocalTarget(
      job.parts.map((part, i) => ({ ...part, root: roots[i]!.target, isOnPlainDisk: proves[i]! })),
      () => line.breathe(),
    );
    this.#job = job;
    this.#target = target;
    this.#source = {
      trees: new Trees(roots.map(({ source }) => source)),
      index,
      line,
      provesByTime: proves,
      proofs: new StampProofs(),
      suspects: new Set(),
      send: (order) => target.queue(order),
      breathe: async () => {
        await target.carryOut();
        await line.breathe();
      },
    };
    this.#finder = new ChangeFinder(this.#source);
  }

  async run({ isLive }: Pass): Promise<void> {
    const { index, trees } = this.#source;
    const isFirst = index.state.beganAtMs === undefined;
    // Without stamps and without a watch, the last pass must compare all files anyway.
    const canSpareLast = this.#finder.canWatch || this.#source.provesByTime.includes(true);
    if (isLive && !isFirst && !canSpareLast) return;
    using stack = new DisposableStack();
    const directories = new Set(this.#job.parts.map(({ to }) => Deno.realPathSync(dirname(to))));
    for (const directory of directories) stack.use(lockDirectory(directory));
    stack.defer(() => trees.forget());
    stack.defer(() => this.#target.forget());

    const beganAtMs = Date.now();
    if (isFirst) { for (const { path } of trees.roots) await this.#learn(path); }
    const mountings = distrustEarlierMountings(this.#source);
    if (!isFirst) await this.#finder.findRolledBack(this.#newest ?? newestRows(this.#source));
    await (isLive ? this.#copyLive({ isFirst }) : this.#copyPaused());
    index.state = { ...index.state, mountings, beganAtMs };
    this.#newest = isLive ? newestRows(this.#source) : undefined;
  }

  /** Notes what an earlier helper has left, as entries that must all be compared. */
  async #learn(path: BytePath): Promise<void> {
    const { trees } = this.#target;
    await this.#source.breathe();
    const status = trees.status(path);
    if (!status) return;
    const { type, size } = status;
    this.#source.index.put({ ...UNREAD, path, type, size, facts: "", copy: newCopyName() });
    for (const name of trees.namesIn(path)) await this.#learn(`${path}/${name}`);
  }

  async #copyLive({ isFirst }: { readonly isFirst: boolean }): Promise<void> {
    const wasWatched = this.#finder.wantsWatch;
    await this.#finder.findWhileLive();
    // The watch misses a write through a hard link that is new, and lies outside of the data.
    if (wasWatched && !isFirst) {
      await this.#finder.walk(ALL_PATHS, { takesAnyStamp: true });
      // Otherwise the pause would have to name all folders of that walk to the agent.
      await this.#finder.extendWatch();
    }
    await this.#copyDue({ isPaused: false });
    // A new watch begins with a walk over everything, which must not fall into the pause.
    if (wasWatched || !this.#finder.wantsWatch) return;
    await this.#finder.findWhileLive();
    await this.#copyDue({ isPaused: false });
  }

  async #copyPaused(): Promise<void> {
    // This pass can be a repetition, and the one before has not had its new folders watched.
    await this.#finder.extendWatch();
    await this.#finder.walk(await this.#finder.notices());
    await this.#copyDue({ isPaused: true });
  }

  async #copyDue({ isPaused }: { readonly isPaused: boolean }): Promise<void> {
    const sendContent: SendContent = async (entry, file) => {
      await this.#target.copyFile(entry, file);
      recordEntry(this.#source, entry, {});
    };
    // Removals come first, so that the copy never needs more room than the data.
    await sendChanges(this.#source, { sendContent, isPaused }, RANKS.gone);
    await sendChanges(this.#source, { sendContent, isPaused });
    await this.#target.carryOut();
  }
}
