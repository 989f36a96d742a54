import { basename, dirname } from "node:path";
import { FleetError, kindOf, messageOf } from "../../base/errors.ts";
import { NewestWins } from "../../base/newest_wins.ts";
import type { RepositoryAccess, Snapshot } from "../../model/volume_backup.ts";
import type { EngineApi } from "../docker/engine.ts";
import { Gate } from "./gate.ts";
import { runCommands } from "./container_commands.ts";
import type { CommandLabels } from "./container_commands.ts";
import type { NodeVolumes } from "./node_volumes.ts";
import { endOrphans, Restic } from "./restic.ts";
import { clusterTags, nodeTag, PASS, Snapshots, WHOLE } from "./snapshots.ts";
import type { Tidying } from "./snapshots.ts";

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
  readonly labels: CommandLabels;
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
async function readAgain(folder: string, mark: string): Promise<void> {
  const args = [folder, "-type", "f", "-newer", mark, "-exec", "chmod", "u+", "{}", "+"];
  await new Deno.Command("find", { args, stderr: "null" }).output();
}

/** Backs up and restores this node's volumes. */
export class NodeBackups {
  readonly #engine: EngineApi;
  readonly #volumes: NodeVolumes;
  readonly #folder: string;
  readonly #cache: string;
  /**
   * The running step of each volume's backup. A new leader's step cancels the old leader's step.
   * Otherwise the old step could start a `before` command that rewrites a dump while the new step
   * saves it, or keep the repository locked.
   */
  readonly #steps = new NewestWins();

  constructor(engine: EngineApi, volumes: NodeVolumes, dataDir: string) {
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
  async open(access: RepositoryAccess, create: boolean, signal: AbortSignal): Promise<boolean> {
    const restic = this.#restic(access);
    try {
      await restic.command(["cat", "config", "--no-lock"], { signal });
      return false;
    } catch (error) {
      if (!create || kindOf(error) !== "not-found") throw error;
    }
    await restic.command(["init"], { signal });
    return true;
  }

  /**
   * Takes preliminary snapshots while tasks still use the volume, so that little is left to read
   * later, when the containers are frozen. Then runs the `before` commands from the labels. If any
   * command ran, takes preliminary snapshots again. Returns the id of the last snapshot, which the
   * caller passes to {@link save} as `parent`.
   */
  readAhead({ access, name, labels }: Backup, caller: AbortSignal): Promise<string> {
    return this.#steps.run(name, caller, async (signal) => {
      const parent = await this.#pass(access, name, signal);
      const commands = await runCommands(this.#engine, name, "before", labels, signal);
      return commands > 0 ? await this.#pass(access, name, signal) : parent;
    });
  }

  async #pass(access: RepositoryAccess, name: string, signal: AbortSignal): Promise<string> {
    let parent = "";
    for (let pass = 1; pass <= MAX_PASSES; pass++) {
      const beganMs = performance.now();
      parent = await this.#volumes.read(name, "use", async (folder) => {
        const mark = await Deno.makeTempFile({ dir: this.#folder, prefix: "pass-" });
        try {
          const { saved } = await this.#save(access, { name, folder, tag: PASS, parent }, signal);
          await readAgain(folder, mark);
          return saved.snapshot;
        } finally {
          await Deno.remove(mark);
        }
      }, signal);
      if (performance.now() - beganMs < SHORT_PASS_MS) break;
    }
    return parent;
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
    { access, name }: Backup,
    quiet: "freeze" | "unused",
    parent: string,
    signal: AbortSignal,
  ): Promise<Saved> {
    const saving = { access, name, parent };
    const { saved, unread, pauseMs } = quiet === "freeze"
      ? await this.#saveFrozen(saving, signal)
      : await this.#volumes.read(
        name,
        quiet,
        async (folder) => ({
          ...await this.#save(access, { name, folder, tag: WHOLE, parent }, signal),
          pauseMs: 0,
        }),
        signal,
      );
    if (unread.length > 0) {
      // Remove the incomplete snapshot. Otherwise the next restore would mistake it for the newest
      // good snapshot.
      await this.#restic(access).command(["forget", saved.snapshot], { signal });
      throw new FleetError(
        "invalid",
        `these files could not be read: ${unread.slice(0, NAMED_FILES).join(", ")}`,
      );
    }
    return { ...saved, pauseMs };
  }

  /**
   * Saves the data while the containers are frozen. restic can take seconds to open the repository,
   * so the containers are frozen only after the repository is open.
   */
  async #saveFrozen(
    { access, name, parent }: { access: RepositoryAccess; name: string; parent: string },
    signal: AbortSignal,
  ) {
    const stop = new AbortController();
    const limit = AbortSignal.any([signal, stop.signal]);
    const gate = await Gate.make(this.#folder);
    const work = async (folder: string) => {
      const files = { name, folder, tag: WHOLE, parent, gate: gate.path };
      const saving = this.#save(access, files, limit);
      // If the containers cannot be frozen, nothing awaits this promise, and its rejection must not
      // end the process.
      saving.catch(() => {});
      await Promise.race([gate.reached, saving]);
      const beganMs = performance.now();
      return await this.#volumes.read(name, "freeze", async (_, frozen) => {
        frozen.addEventListener("abort", () => stop.abort(frozen.reason), { once: true });
        await gate.open();
        const done = await saving;
        // If there is no container to freeze, `read` passes `signal` through as `frozen`. Nothing
        // was paused in that case.
        const pauseMs = frozen === signal ? 0 : Math.round(performance.now() - beganMs);
        return { ...done, pauseMs };
      }, signal);
    };
    try {
      return await this.#volumes.read(name, "use", work, signal);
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

  async #save(
    access: RepositoryAccess,
    { name, folder, tag, parent, gate }: {
      name: string;
      folder: string;
      tag: string;
      parent: string;
      gate?: string;
    },
    signal: AbortSignal,
  ) {
    let summary: Summary | undefined;
    const tags = [tag, ...clusterTags(access), nodeTag()].join(",");
    const args = ["backup", "--json", "--host", name, "--tag", tags];
    if (parent !== "") args.push("--parent", parent);
    if (gate !== undefined) args.push("--exclude-file", gate);
    // Pass only the folder's base name, because its full path differs from node to node.
    const unread = await this.#restic(access).command([...args, basename(folder)], {
      cwd: dirname(folder),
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
  commandsAfter({ name, labels }: Backup, isSaved: boolean, caller: AbortSignal): Promise<void> {
    return this.#steps.run(name, caller, async (signal) => {
      await runCommands(this.#engine, name, "after", labels, signal);
      if (isSaved) await runCommands(this.#engine, name, "stored", labels, signal);
    });
  }

  /** See {@link Snapshots.tidy}. */
  tidy({ access, name }: Backup, tidying: Tidying, caller: AbortSignal): Promise<void> {
    const step = (signal: AbortSignal) => this.#snapshots(access).tidy(name, tidying, signal);
    return this.#steps.run(name, caller, step);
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
  ): Promise<Snapshot[]> {
    return this.#snapshots(access).list(name, signal);
  }

  /**
   * Copies a snapshot's data to a folder beside the volumes. {@link ReceivedData.adopt} then puts
   * the data into place. Returns the size of the data in bytes. restic reads without a lock, so the
   * locks of a lost node cannot prevent a restore.
   */
  async fetch(
    access: RepositoryAccess,
    name: string,
    snapshot: string,
    caller: AbortSignal,
  ): Promise<number> {
    const restic = this.#restic(access);
    // Estimate the space that the restore needs. `raw-data` counts duplicate data, such as
    // identical files and the holes in sparse files, only once. The sum of all file sizes could be
    // too high an estimate, and a restore that fits on the disk could then be refused.
    const size = ["stats", "--no-lock", "--mode", "raw-data", snapshot];
    const { total_size: least } = await restic.json<{ total_size: number }>(size, {
      signal: caller,
    });
    return await this.#volumes.received.fill(name, least, async (folder, signal) => {
      const args = ["restore", "--no-lock", snapshot, "--target", folder];
      const unread = await restic.command([...args, "--sparse"], { signal }).catch((error) => {
        // restic before 0.15 has no `--sparse`. Restore without it; holes in files then take up
        // space.
        if (!messageOf(error).includes("unknown flag")) throw error;
        return restic.command(args, { signal });
      });
      if (unread.length > 0) throw new FleetError("unavailable", `restic: ${unread.join("; ")}`);
    }, caller);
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
      );
    }
  }

  #snapshots(access: RepositoryAccess): Snapshots {
    return new Snapshots(this.#restic(access), access);
  }

  #restic(access: RepositoryAccess): Restic {
    return new Restic(access, this.#cache);
  }
}
