/**
 * The steps of a backup on the node that has the data, and the node's other work with restic: it
 * opens the repository, and lists and verifies snapshots. The leader requests each step.
 */
import { FleetError, kindOf, withCause } from "@/src/base/errors.ts";
import { NewestWins } from "@/src/base/newest_wins.ts";
import type { CommandMoment } from "./save/backup_labels.model.ts";
import type { RepositoryAccess } from "./repository/model/backup_repository.ts";
import type { Snapshot } from "./records/model/snapshot.ts";
import type { StackBackup } from "./records/model/stack_backup.ts";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { type CommandHost, runCommands } from "./save/adapters/container_commands.ts";
import { shareDrive } from "@/src/features/volumes/disks/adapters/drives.ts";
import type { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import { Restic } from "./repository/adapters/restic.ts";
import { type Backup, dataOf, namesOf } from "./save/adapters/backup_on_node.ts";
import { Saver } from "./save/adapters/saver.ts";
import type { Saved } from "./save/adapters/final_snapshot.ts";
import { StackRecords } from "./stack_records.adapters.ts";
import { Snapshots, type Tidying } from "./repository/adapters/snapshots.ts";
import type { Faults } from "@/src/base/faults.ts";
import { ensureReserve } from "./repository/adapters/full_repository.ts";
import { BackupLists } from "./repository/adapters/backup_lists.ts";
import { endOrphans } from "./repository/adapters/own_runs.ts";

/** Backs up and restores this node's volumes. */
export class NodeBackups {
  readonly #engine: EngineApi;
  readonly #volumes: NodeVolumes;
  /**
   * The folder for restic's cache, and for temporary files that each start of the agent removes.
   */
  readonly folder: string;
  readonly #cache: string;
  readonly #faults: Faults | undefined;
  /**
   * The running step of each volume's backup. A new leader's step cancels the old leader's step.
   * Otherwise the old step could start a `before` command that rewrites a dump while the new step
   * saves it, or keep the repository locked.
   */
  readonly #steps = new NewestWins();
  readonly #saver: Saver;
  /** Writes and reads the records of stacks' backups. */
  readonly records: StackRecords = new StackRecords((access) => this.restic(access));

  constructor(engine: EngineApi, volumes: NodeVolumes, dataDir: string, faults?: Faults) {
    this.#faults = faults;
    this.folder = `${dataDir}/backups`;
    this.#engine = engine;
    this.#volumes = volumes;
    this.#cache = `${this.folder}/cache`;
    this.#saver = new Saver(volumes, { folder: this.folder, cache: this.#cache }, faults);
  }

  /**
   * Kills the restic processes that an earlier agent left running, because they keep the repository
   * locked. Also removes their temporary files.
   */
  async start(): Promise<void> {
    endOrphans(this.#cache);
    await Deno.mkdir(this.folder, { recursive: true, mode: 0o700 });
    for (const { name } of Deno.readDirSync(this.folder)) {
      const path = `${this.folder}/${name}`;
      if (path !== this.#cache) await Deno.remove(path, { recursive: true });
    }
  }

  /**
   * Checks that the repository can be opened. If there is none and `create` is set, creates it.
   * Returns whether the repository is new. A new one in a folder gets a "reserve": a file that
   * holds the room which restic needs to clean up a full disk.
   * @param oldFormat creates the repository in the format that every version of restic opens
   */
  async open(
    access: RepositoryAccess,
    create: boolean,
    signal: AbortSignal,
    oldFormat = false,
  ): Promise<boolean> {
    const restic = this.restic(access);
    try {
      await restic.command(["cat", "config", "--no-lock"], { signal });
      return false;
    } catch (error) {
      if (!create || kindOf(error) !== "not-found") throw error;
    }
    await restic.init(oldFormat, signal);
    await ensureReserve(access.url, signal);
    return true;
  }

  /** Those of the named volumes and folders that share a drive with `folder`. */
  async onDiskOf(folder: string, names: readonly string[], signal: AbortSignal): Promise<string[]> {
    const found: string[] = [];
    for (const name of names) {
      const data = await this.#volumes.data.locate(name, signal).catch(() => undefined);
      if (data && await shareDrive(folder, data.folder)) found.push(name);
    }
    return found;
  }

  resticVersion(access: RepositoryAccess, signal: AbortSignal): Promise<string> {
    return this.restic(access).version(signal);
  }

  /**
   * Takes live snapshots while tasks still use the volume, so that little is left to read
   * later, when the containers are frozen (paused). Then runs the `before` commands that the
   * services' labels name, such as a database's dump. If any command ran, takes live
   * snapshots again. Returns the id of the last snapshot, for the `parent` of {@link save}.
   */
  readAhead(backup: Backup, caller: AbortSignal): Promise<string> {
    return this.#steps.run(backup.name, caller, async (signal) => {
      const parent = await this.#saver.readAhead(backup, signal);
      const commands = await this.#runCommands(backup, "before", signal);
      return commands > 0 ? await this.#saver.readAhead(backup, signal) : parent;
    });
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
    const step = (signal: AbortSignal) => this.#saver.save(backup, quiet, parent, signal);
    return this.#steps.run(backup.name, caller, step);
  }

  /** Runs the labels' `after` commands, and their `stored` commands too if the backup was saved. */
  commandsAfter(backup: Backup, isSaved: boolean, caller: AbortSignal): Promise<void> {
    return this.#steps.run(backup.name, caller, async (signal) => {
      this.#saver.end(backup);
      await this.#runCommands(backup, "after", signal);
      if (isSaved) await this.#runCommands(backup, "stored", signal);
    });
  }

  /** Runs the labels' commands once in each container that uses the data. Returns how many ran. */
  async #runCommands(backup: Backup, moment: CommandMoment, signal: AbortSignal): Promise<number> {
    const { data } = this.#volumes;
    // An `after` command may let an app continue. So a volume that cannot be found, as on a mount
    // that hangs, must not prevent these commands in the containers of the other volumes.
    const locate = (name: string) =>
      data.locate(name, signal).catch((error) => {
        if (moment !== "after" || kindOf(error) === "unavailable") throw error;
        return undefined;
      });
    const found = await Promise.all(namesOf(backup).map(locate));
    const users = await data.mounting(found.filter((location) => location !== undefined), signal);
    const containerIds = users.map(({ id }) => id);
    const host: CommandHost = {
      engine: this.#engine,
      pausedByPeople: (signal) => this.#volumes.pausedByPeople(signal),
    };
    return await runCommands(host, containerIds, moment, backup.labels, signal);
  }

  /** Removes the snapshots that the keep rules no longer cover. Returns their ids. */
  tidy(backup: Backup, tidying: Tidying, caller: AbortSignal): Promise<string[]> {
    return this.#steps.run(backup.name, caller, (signal) => {
      const snapshots = new Snapshots(this.restic(backup.access), backup.access);
      if (backup.stack !== undefined) return snapshots.tidyStack(backup.stack, tidying, signal);
      return snapshots.tidy({ data: dataOf(backup), node: backup.node }, tidying, signal);
    });
  }

  /** Lists the snapshots of one volume, or of all if `name` is undefined. */
  snapshots(
    access: RepositoryAccess,
    name: string | undefined,
    signal: AbortSignal,
  ): Promise<Snapshot[]> {
    return this.#lists(access).list(name, signal);
  }

  /** Lists the backups of one stack, or of all. */
  stacks(access: RepositoryAccess, signal: AbortSignal, stack?: string): Promise<StackBackup[]> {
    return this.#lists(access).stacks(signal, stack);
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
      await this.restic(access).command(args, { signal, onBytes: ({ length }) => onBytes(length) });
    } catch (error) {
      if (signal.aborted) throw error;
      throw new FleetError(
        kindOf(error),
        withCause(`snapshot ${snapshot} cannot be read`, error),
        { facts: { isUnread: true } },
      );
    }
  }

  #lists(access: RepositoryAccess): BackupLists {
    return new BackupLists(this.restic(access), access);
  }

  restic(access: RepositoryAccess): Restic {
    return new Restic(access, this.#cache, this.#faults);
  }
}
