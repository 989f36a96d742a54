import { basename, dirname } from "node:path";
import { FleetError, kindOf, messageOf } from "../../../base/errors.ts";
import { NewestWins } from "../../../base/newest_wins.ts";
import type { CommandMoment } from "../model/backup_labels.ts";
import type { RepositoryAccess } from "../model/backup_repository.ts";
import type { Snapshot } from "../model/snapshot.ts";
import type { StackBackup } from "../model/stack_backup.ts";
import type { EngineApi } from "../../../adapters/docker/engine.ts";
import { Gate } from "./gate.ts";
import { runCommands } from "./container_commands.ts";
import type { CommandLabels } from "./container_commands.ts";
import { fetchSnapshot } from "./fetch_snapshot.ts";
import { flush } from "./folders.ts";
import type { Meet } from "./moments.ts";
import type { NodeVolumes } from "./node_volumes.ts";
import { parentsOf } from "./reading/parents.ts";
import { endOrphans, Restic } from "./restic.ts";
import { StackRecords } from "./stack_records.ts";
import { taggedNode, tagsOf } from "./snapshot_tags.ts";
import { Snapshots } from "./snapshots.ts";
import type { Tidying } from "./snapshots.ts";
import type { Faults } from "../../../base/faults.ts";

/**
 * Maximum number of preliminary backup passes, which run while tasks still use the data. No further
 * preliminary pass starts once a pass takes less than {@link SHORT_PASS_MS}. Little data is then
 * left for the final pass, during which the containers are frozen.
 */
const MAX_PASSES = 4;
const SHORT_PASS_MS = 10_000;
const NAMED_FILES = 3;

export interface Backup {
  readonly access: RepositoryAccess;
  readonly name: string;
  /** The other volumes and folders that go into the same snapshot. */
  readonly others?: readonly string[];
  /** The slots that use the data, by the data's name. */
  readonly slots?: Readonly<Record<string, readonly string[]>>;
  /** This node's name in the cluster, which can differ from its host name. */
  readonly node?: string | undefined;
  readonly labels: CommandLabels;
  /** Set if the snapshot is one part of this stack's backup. */
  readonly stack?: string | undefined;
  /** Set if the containers must be frozen together with those of other nodes. */
  readonly meet?: Meet;
}

const dataOf = ({ name, others = [], slots = {} }: Backup) =>
  [name, ...others].map((name) => ({
    name,
    slots: Object.hasOwn(slots, name) ? slots[name]! : [],
  }));

const namesOf = ({ name, others = [] }: Backup): string[] => [name, ...others];

/** One run of `restic backup`. */
interface Run {
  /** The paths of the backup's data, in the order of its names. */
  readonly folders: readonly string[];
  readonly isPass?: boolean;
  readonly parent: string;
  readonly gate?: string;
}

interface Outcome {
  readonly saved: Omit<Saved, "pauseMs">;
  readonly unread: readonly string[];
}

export interface Saved {
  readonly snapshot: string;
  readonly bytes: number;
  readonly added: number;
  readonly pauseMs: number;
}

interface Summary {
  readonly message_type: string;
  readonly snapshot_id: string;
  readonly total_bytes_processed: number;
  readonly data_added: number;
}

/**
 * Forces restic to re-read all files that were modified after the file `mark` was created. File
 * timestamps have a resolution of a few milliseconds, so a file that was written just after restic
 * read it can look unchanged. `chmod u+` updates only the file's ctime, which is enough to make
 * restic read it again.
 */
async function readAgain(folders: readonly string[], mark: string): Promise<void> {
  const args = [...folders, "-type", "f", "-newer", mark, "-exec", "chmod", "u+", "{}", "+"];
  await new Deno.Command("find", { args, stderr: "null" }).output();
}

/** Backs up and restores this node's volumes. */
export class NodeBackups {
  readonly #engine: EngineApi;
  readonly #volumes: NodeVolumes;
  readonly #folder: string;
  readonly #cache: string;
  readonly #faults: Faults | undefined;
  /**
   * The running step of each volume's backup. A new leader's step cancels the old leader's step.
   * Otherwise the old step could start a `before` command that rewrites a dump while the new step
   * saves it, or keep the repository locked.
   */
  readonly #steps = new NewestWins();
  /** The bytes that the preliminary snapshots of each running backup have added. */
  readonly #addedAhead = new Map<string, number>();
  readonly records: StackRecords = new StackRecords((access) => this.#restic(access));

  constructor(engine: EngineApi, volumes: NodeVolumes, dataDir: string, faults?: Faults) {
    this.#faults = faults;
    this.#folder = `${dataDir}/backups`;
    this.#engine = engine;
    this.#volumes = volumes;
    this.#cache = `${this.#folder}/cache`;
  }

  /**
   * Kills the restic processes that an earlier agent left running, because they keep the repository
   * locked. Also removes their temporary files.
   */
  async start(): Promise<void> {
    endOrphans(this.#cache);
    await Deno.mkdir(this.#folder, { recursive: true, mode: 0o700 });
    for (const { name, isDirectory } of Deno.readDirSync(this.#folder)) {
      if (!isDirectory) await Deno.remove(`${this.#folder}/${name}`);
    }
  }

  /**
   * Checks that the repository can be opened. If there is none and `create` is set, creates it.
   * Returns whether the repository is new.
   */
  async open(
    access: RepositoryAccess,
    create: boolean,
    signal: AbortSignal,
    oldFormat = false,
  ): Promise<boolean> {
    const restic = this.#restic(access);
    try {
      await restic.command(["cat", "config", "--no-lock"], { signal });
      return false;
    } catch (error) {
      if (!create || kindOf(error) !== "not-found") throw error;
    }
    await restic.init(oldFormat, signal);
    return true;
  }

  resticVersion(access: RepositoryAccess, signal: AbortSignal): Promise<string> {
    return this.#restic(access).version(signal);
  }

  /**
   * Takes preliminary snapshots while tasks still use the volume, so that little is left to read
   * later, when the containers are frozen. Then runs the `before` commands from the labels. If any
   * command ran, takes preliminary snapshots again. Returns the id of the last snapshot, which the
   * caller passes to {@link save} as `parent`.
   */
  readAhead(backup: Backup, caller: AbortSignal): Promise<string> {
    return this.#steps.run(backup.name, caller, async (signal) => {
      const parent = await this.#pass(backup, signal);
      const commands = await this.#runCommands(backup, "before", signal);
      return commands > 0 ? await this.#pass(backup, signal) : parent;
    });
  }

  async #pass(backup: Backup, signal: AbortSignal): Promise<string> {
    let parent = "";
    for (let pass = 1; pass <= MAX_PASSES; pass++) {
      const beganMs = performance.now();
      const save = (folders: string[]) =>
        this.#save(backup, { folders, isPass: true, parent }, signal);
      const { snapshot, added } = (await this.#whileInUse(backup, save, signal)).saved;
      parent = snapshot;
      this.#addedAhead.set(backup.name, added + (this.#addedAhead.get(backup.name) ?? 0));
      if (performance.now() - beganMs < SHORT_PASS_MS) break;
    }
    return parent;
  }

  /**
   * Runs `work` on data that tasks use, and has the next restic run read all files again that
   * changed meanwhile. A write to a memory-mapped file sets the file's time only if its page has
   * been flushed since the last write, so the data is flushed first.
   */
  #whileInUse<T>(
    backup: Backup,
    work: (folders: string[]) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    return this.#volumes.readAll(namesOf(backup), "use", async (folders) => {
      const mark = await Deno.makeTempFile({ dir: this.#folder, prefix: "pass-" });
      try {
        const disks = new Map(folders.map((folder) => [Deno.statSync(folder).dev, folder]));
        for (const folder of disks.values()) await flush(folder);
        return await work(folders);
      } finally {
        await readAgain(folders, mark);
        await Deno.remove(mark).catch(() => {});
      }
    }, signal);
  }

  /**
   * Saves a point-in-time snapshot, either while the containers are frozen or after they have
   * stopped.
   * @throws FleetError conflict if containers would be frozen for too long, or if `quiet` is
   * `unused` but a container uses the volume; invalid if files cannot be read
   */
  save(
    backup: Backup,
    quiet: "freeze" | "unused",
    parent: string,
    caller: AbortSignal,
  ): Promise<Saved> {
    const step = (signal: AbortSignal) => this.#saveWhole(backup, quiet, parent, signal);
    return this.#steps.run(backup.name, caller, step);
  }

  async #saveWhole(
    backup: Backup,
    quiet: "freeze" | "unused",
    parent: string,
    signal: AbortSignal,
  ): Promise<Saved> {
    let saving: Promise<Outcome> | undefined;
    const save = (run: Omit<Run, "parent">, limit: AbortSignal) =>
      saving = this.#save(backup, { ...run, parent }, limit);
    try {
      const pauseMs = quiet === "freeze"
        ? await this.#saveFrozen(backup, save, signal)
        : await this.#volumes
          .readAll(namesOf(backup), quiet, (folders) => save({ folders }, signal), signal)
          .then(() => 0);
      const { saved, unread } = await saving!;
      // restic also counts its own lists of files, and a file that changed in each pass.
      const added = Math.min(saved.bytes, saved.added + (this.#addedAhead.get(backup.name) ?? 0));
      this.#addedAhead.delete(backup.name);
      if (unread.length === 0) return { ...saved, added, pauseMs };
      throw new FleetError(
        "invalid",
        `these files could not be read: ${unread.slice(0, NAMED_FILES).join(", ")}`,
      );
    } catch (error) {
      // Remove a snapshot that is incomplete or not of one moment. Otherwise the next restore would
      // mistake it for the newest good snapshot.
      const wrong = await saving?.catch(() => undefined);
      // A part of a stack's backup is never offered without its record.
      if (!wrong || backup.stack !== undefined) throw error;
      const id = wrong.saved.snapshot.slice(0, 8);
      await this.#snapshots(backup.access).discard(id, this.#folder).catch((cause) => {
        this.#faults?.note("backup-unsound", id);
        const wayOut = `its snapshot must not be restored, so remove it: restic forget ${id}`;
        throw new FleetError(kindOf(error), `${messageOf(error)}; ${wayOut}`, { cause });
      });
      throw error;
    }
  }

  /**
   * Saves the data while the containers are frozen, and returns the length of the pause. restic can
   * take seconds to open the repository, so the containers are frozen only after it is open.
   */
  async #saveFrozen(
    backup: Backup,
    save: (run: Omit<Run, "parent">, signal: AbortSignal) => Promise<Outcome>,
    signal: AbortSignal,
  ): Promise<number> {
    const stop = new AbortController();
    const gate = await Gate.make(this.#folder);
    const work = async (folders: string[]) => {
      const saving = save({ folders, gate: gate.path }, AbortSignal.any([signal, stop.signal]));
      // If the containers cannot be frozen, nothing awaits this promise, and its rejection must not
      // end the process.
      saving.catch(() => {});
      await Promise.race([gate.reached, saving]);
      await backup.meet?.("ready", signal);
      const beganMs = performance.now();
      return await this.#volumes.readAll(namesOf(backup), "freeze", async (_, frozen) => {
        frozen.addEventListener("abort", () => stop.abort(frozen.reason), { once: true });
        await Promise.all([gate.open(), saving, backup.meet?.("frozen", frozen)]);
        // If there is no container to freeze, `readAll` passes `signal` through as `frozen`.
        // Nothing was paused in that case.
        return frozen === signal ? 0 : Math.round(performance.now() - beganMs);
      }, signal);
    };
    try {
      return await this.#whileInUse(backup, work, signal);
    } catch (error) {
      stop.abort(error);
      if (signal.aborted || kindOf(error) !== "timeout") throw error;
      throw new FleetError(
        "conflict",
        `its containers were frozen for the longest time allowed, but the backup was not finished; label the service io.fleet.backup.stop=true to have its tasks stopped instead`,
      );
    } finally {
      await gate.open();
    }
  }

  async #save(backup: Backup, run: Run, signal: AbortSignal): Promise<Outcome> {
    const { access, name, stack } = backup;
    const { folders, isPass = false, parent, gate } = run;
    let summary: Summary | undefined;
    const parts = dataOf(backup).map((data, i) => ({
      ...data,
      path: folders[i]!,
      parents: parentsOf(folders[i]!),
    }));
    const tags = tagsOf(backup, parts, isPass).flatMap((tag) => ["--tag", tag]);
    // Older versions take the host for a volume's name, so a part's host must not be one.
    const host = stack === undefined ? name : `${stack}@${taggedNode(backup.node)}`;
    const args = ["backup", "--json", "--host", host, ...tags];
    if (parent !== "") args.push("--parent", parent);
    if (gate !== undefined) args.push("--exclude-file", gate);
    // A single folder is saved under its base name, which older versions of fleet can restore too.
    const [first, ...others] = folders as [string, ...string[]];
    const paths = others.length === 0 && stack === undefined ? [basename(first)] : folders;
    const unread = await this.#restic(access).command([...args, "--", ...paths], {
      cwd: dirname(first),
      signal,
      onLine: (line) => {
        if (line.includes('"summary"')) summary = JSON.parse(line) as Summary;
      },
    });
    if (!summary) throw new FleetError("unavailable", "restic ended without a snapshot");
    const { snapshot_id: snapshot, total_bytes_processed: bytes, data_added: added } = summary;
    return { saved: { snapshot, bytes, added }, unread };
  }

  /** Runs the `after` commands. If the backup was saved, also runs the `stored` commands. */
  commandsAfter(backup: Backup, isSaved: boolean, caller: AbortSignal): Promise<void> {
    return this.#steps.run(backup.name, caller, async (signal) => {
      await this.#runCommands(backup, "after", signal);
      if (isSaved) await this.#runCommands(backup, "stored", signal);
    });
  }

  /** Runs the commands once in each container that uses any of the data. */
  async #runCommands(backup: Backup, moment: CommandMoment, signal: AbortSignal): Promise<number> {
    const { data } = this.#volumes;
    const found = await Promise.all(namesOf(backup).map((name) => data.locate(name, signal)));
    const users = await data.users(found.filter((each) => each !== undefined), signal);
    return await runCommands(
      this.#engine,
      users.map(({ id }) => id),
      moment,
      backup.labels,
      signal,
    );
  }

  /** See {@link Snapshots.tidy}. */
  tidy(backup: Backup, tidying: Tidying, caller: AbortSignal): Promise<void> {
    const step = (signal: AbortSignal) =>
      backup.stack !== undefined
        ? this.#snapshots(backup.access).tidyStack(backup.stack, tidying, signal)
        : this.#snapshots(backup.access).tidy(
          { data: dataOf(backup), node: backup.node },
          tidying,
          signal,
        );
    return this.#steps.run(backup.name, caller, step);
  }

  /** See {@link Snapshots.clearLocks}. */
  clearLocks(
    access: RepositoryAccess,
    hosts: readonly string[],
    nowMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    return this.#snapshots(access).clearLocks(hosts, nowMs, signal);
  }

  /** See {@link Snapshots.list}. */
  snapshots(
    access: RepositoryAccess,
    name: string | undefined,
    signal: AbortSignal,
    sets = false,
  ): Promise<Snapshot[]> {
    return this.#snapshots(access).list(name, sets, signal);
  }

  /** See {@link Snapshots.stacks}. */
  stacks(access: RepositoryAccess, signal: AbortSignal): Promise<StackBackup[]> {
    return this.#snapshots(access).stacks(signal);
  }

  /** See {@link fetchSnapshot}. */
  async fetch(
    access: RepositoryAccess,
    name: string,
    snapshot: string,
    signal: AbortSignal,
  ): Promise<number> {
    const parts = await this.#snapshots(access).parts(snapshot, signal);
    const wish = { name, snapshot, parts };
    return await fetchSnapshot(this.#restic(access), this.#volumes.received, wish, signal);
  }

  /** Verifies a snapshot by reading all its data, which makes restic validate the checksums. */
  async check(
    access: RepositoryAccess,
    snapshot: string,
    onBytes: (count: number) => void,
    signal: AbortSignal,
  ): Promise<void> {
    const args = ["dump", "--no-lock", "--archive", "tar", snapshot, "/"];
    try {
      await this.#restic(access).command(args, { signal, onBytes });
    } catch (error) {
      if (signal.aborted) throw error;
      throw new FleetError(
        kindOf(error),
        `snapshot ${snapshot} cannot be read: ${messageOf(error)}`,
        { facts: { isUnread: true } },
      );
    }
  }

  #snapshots(access: RepositoryAccess): Snapshots {
    return new Snapshots(this.#restic(access), access);
  }

  #restic(access: RepositoryAccess): Restic {
    return new Restic(access, this.#cache, this.#faults);
  }
}
