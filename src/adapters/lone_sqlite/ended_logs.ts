/** Folds the logs that ended containers have left into the SQLite files that they mount alone. */
import { hash } from "node:crypto";
import { basename, dirname } from "node:path";
import { FleetError } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { Semaphore } from "../../base/semaphore.ts";
import { STACKS_FOLDER } from "../../model/containers/bind_settings.ts";
import { cleanPath, isInside } from "../../model/data/task_data.ts";
import { timeMs } from "../../model/meta.ts";
import { type EngineApi, engineFind, engineGet } from "../docker/engine.ts";
import { hasEnded, type Inspection, type ListedContainer } from "../docker/inspection.ts";
import { statInTime } from "../host/project_files.ts";
import { syncDirectory } from "../host/replace_file.ts";
import { copyLogs, emptyLogs, type LogCopy } from "./container_logs.ts";
import { provesSqlite, recover } from "./fold_logs.ts";
import { DATABASE_LOCK, LockedFile } from "./locked_file.ts";
import { isSqliteFile, type LoneMount } from "./lone_mounts.ts";
import { fileKind } from "../host/file_kind.ts";

/** The engine's exit code for a container that it finds dead after a power cut. */
const FOUND_DEAD = 255;
const MAX_KNOWN_RUNS = 10_000;

/** The starts of tasks and the jobs on data each have an {@link EndedLogs}, and take turns. */
const folding = new Semaphore(1);

/** The last run of a container. */
interface Run extends LoneMount {
  readonly found: Inspection;
}

export class EndedLogs {
  readonly #engine: EngineApi;
  readonly #folder: string;
  readonly #logger: Logger;
  /** The keys of the runs that have no log to fold. */
  readonly #settled = new Set<string>();

  constructor(engine: EngineApi, dataDir: string, logger: Logger) {
    this.#engine = engine;
    this.#folder = `${dataDir}/sqlite-logs`;
    this.#logger = logger;
  }

  /** Like {@link fold}, for all containers that mount one of these paths of the host. */
  async foldAt(paths: readonly string[], signal: AbortSignal, starting?: string): Promise<void> {
    for (const path of paths) {
      if (!await isSqliteFile(path)) continue;
      await this.fold(await this.#mountsOf(path, signal), signal, starting);
    }
  }

  /**
   * Gives each file the commits that only an ended container has.
   * @param starting a container that is about to run again. It keeps a log that fits its file.
   * @throws FleetError conflict while a program of the host has such a file open
   */
  async fold(mounts: readonly LoneMount[], signal: AbortSignal, starting?: string): Promise<void> {
    for (const ofFile of Map.groupBy(mounts, ({ file }) => file).values()) {
      await folding.run(() => this.#foldFile(ofFile, signal, starting));
    }
  }

  async #mountsOf(path: string, signal: AbortSignal): Promise<LoneMount[]> {
    const file = await Deno.realPath(path);
    const all = await engineGet<ListedContainer[]>(this.#engine, "/containers/json?all=1", signal);
    const mounts: LoneMount[] = [];
    for (const { Id: container, Mounts } of all) {
      for (const { Type, RW, Source = "", Destination = "" } of Mounts ?? []) {
        // Other apps' paths are not examined, because their disks can sleep or hang.
        const hasName = [path, file].some((name) => basename(name) === basename(Source));
        if (Type !== "bind" || RW === false || !hasName || !await isSqliteFile(Source)) continue;
        if (await Deno.realPath(Source) !== file) continue;
        mounts.push({ file, container, target: cleanPath(Destination) });
      }
    }
    return mounts;
  }

  async #foldFile(mounts: LoneMount[], signal: AbortSignal, starting?: string): Promise<void> {
    const runs: Run[] = [];
    for (const mount of mounts) {
      const found = await this.#inspect(mount, signal);
      if (!found || found.State.Status === "created") continue;
      if (!await hasPlantedLink({ ...mount, found })) runs.push({ ...mount, found });
    }
    const ended = runs.filter(({ found }) => hasEnded(found));
    const isMounted = ended.length < runs.length;
    // Only the newest log fits the file. Its fold changes the file, which rules the others out.
    for (const run of ended.toSorted((a, b) => endMs(b) - endMs(a))) {
      const info = await statInTime(run.file);
      const mark = `${this.#folder}/${keyOf(run, info)}`;
      // The mark of an interrupted fold explains why the file has changed.
      const fits = !hasChangedSince(run, info) || await isThere(mark);
      if (run.container === starting) {
        if (fits) return;
        await this.#setAside(run, signal);
      } else if (fits && !this.#settled.has(mark)) {
        if (await this.#tryFold(run, info, mark, signal)) this.#noteSettled(mark);
        else if (!isMounted) throw openElsewhere(run);
      }
    }
  }

  /** Returns false if the file is in use. */
  async #tryFold(
    run: Run,
    before: Deno.FileInfo,
    mark: string,
    signal: AbortSignal,
  ): Promise<boolean> {
    await using files = new AsyncDisposableStack();
    const draft = await this.#newDraft(files);
    const logs = await this.#copyLogs(run, draft, signal);
    if (logs.length > 0) {
      const database = files.use(await LockedFile.open(run.file));
      if (await database.realPath() !== run.file) return false;
      if (!database.tryLock(DATABASE_LOCK, "exclusive")) return false;
      const now = await this.#inspect(run, signal);
      const info = await database.stat();
      if (now && now.State.StartedAt !== run.found.State.StartedAt) return false;
      if (info.ino !== before.ino || Number(info.mtime) !== Number(before.mtime)) return false;

      await Deno.mkdir(mark, { recursive: true });
      syncDirectory(this.#folder);
      // A half-folded file is useless without the log, so nothing cancels this.
      await recover(database, await openCopies(logs, files), new AbortController().signal);
      await database.handle.sync();
      // If this fails, the log no longer fits, and so is emptied before the container's next start.
      await emptyLogs(this.#engine, run, logs, signal).catch(() => {});
    }
    await removeIfThere(mark);
    return true;
  }

  /** SQLite would apply the log to the other file, and so damage it. */
  async #setAside(run: Run, signal: AbortSignal): Promise<void> {
    // A log in a volume or folder is replaced together with its database.
    const folder = `${dirname(run.target)}/`;
    if (run.found.Mounts?.some(({ Destination }) => folder.startsWith(`${Destination}/`))) return;
    await using files = new AsyncDisposableStack();
    const draft = await this.#newDraft(files);
    const logs = await this.#copyLogs(run, draft, signal);
    if (logs.length === 0) return;
    const path = `${this.#folder}/unfit-${hash("sha256", run.file).slice(0, 16)}`;
    await removeIfThere(path);
    await Deno.rename(draft, path);
    await emptyLogs(this.#engine, run, logs, signal);
    this.#logger.log("warn", "an SQLite log no longer fits its file", { file: run.file, path });
    this.#logger.faults?.note("sqlite-log-unfit", `${run.file}: its log is in ${path}`);
  }

  /** Beside a file without a header, files with the names of logs can be another program's. */
  async #copyLogs(run: Run, draft: string, signal: AbortSignal): Promise<LogCopy[]> {
    const logs = await copyLogs(this.#engine, run, draft, signal);
    if (logs.length === 0 || (await fileKind(run.file)).isSqlite) return logs;
    await using files = new AsyncDisposableStack();
    return await provesSqlite(await openCopies(logs, files)) ? logs : [];
  }

  /** An empty folder, which `files` removes. */
  async #newDraft(files: AsyncDisposableStack): Promise<string> {
    const draft = `${this.#folder}/draft`;
    await removeIfThere(draft);
    await Deno.mkdir(draft, { recursive: true, mode: 0o700 });
    files.defer(() => removeIfThere(draft));
    return draft;
  }

  #inspect({ container }: LoneMount, signal: AbortSignal): Promise<Inspection | undefined> {
    return engineFind<Inspection>(this.#engine, `/containers/${container}/json`, signal);
  }

  #noteSettled(key: string): void {
    if (this.#settled.size >= MAX_KNOWN_RUNS) this.#settled.clear();
    this.#settled.add(key);
  }
}

const endMs = ({ found }: Run): number => timeMs(found.State.FinishedAt);

const keyOf = ({ container, target, found }: Run, { ino }: Deno.FileInfo): string =>
  hash("sha256", JSON.stringify([container, target, found.State.StartedAt, ino])).slice(0, 32);

/** A deployer's app can write in its stack's folder, and must not lead its log to another file. */
async function hasPlantedLink({ file, target, found }: Run): Promise<boolean> {
  const mount = found.Mounts?.find(({ Destination = "" }) => cleanPath(Destination) === target);
  const source = mount?.Source ?? "";
  if (!isInside(source, STACKS_FOLDER)) return false;
  return file !== await Deno.realPath(STACKS_FOLDER) + source.slice(STACKS_FOLDER.length);
}

/** A log names no database, so only the times tell whether it still fits. */
function hasChangedSince(run: Run, { ctime, mtime, birthtime }: Deno.FileInfo): boolean {
  // Deno gives a ctime in whole seconds.
  const changedMs = Math.max(Number(ctime), Number(mtime), Number(birthtime));
  // A machine without a battery boots with an old time, and the engine stores that as the end.
  const bootMs = Date.now() - 1_000 * Deno.osUptime();
  if (run.found.State.ExitCode === FOUND_DEAD && changedMs < bootMs) return false;
  return changedMs > endMs(run) && changedMs <= Date.now();
}

async function openCopies(
  logs: readonly LogCopy[],
  files: AsyncDisposableStack,
): Promise<Record<string, LockedFile>> {
  const opened: Record<string, LockedFile> = {};
  for (const { ending, copy } of logs) opened[ending] = files.use(await LockedFile.open(copy));
  return opened;
}

const isThere = (path: string): Promise<boolean> => Deno.stat(path).then(() => true, () => false);

async function removeIfThere(path: string): Promise<void> {
  if (await isThere(path)) await Deno.remove(path, { recursive: true });
}

const openElsewhere = ({ file }: Run): FleetError =>
  new FleetError(
    "conflict",
    `a stopped container has the newest writes of ${file}, and another program has that file open: close it`,
  );
