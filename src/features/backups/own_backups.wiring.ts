/**
 * Connects the leader's calls about backups and restores (`backup_calls.ts`) to this node's
 * adapters. Before data is read, the node's guard checks that it is the expected data.
 */
import type { Infer } from "@/src/model/json.ts";
import { countingBytes, type NodeCalls, serveCalls } from "@/src/roles/exchange/node_calls.ts";
import { Moments } from "./save/adapters/shared_moment.ts";
import { partFlaws } from "./save/adapters/part_flaws.ts";
import { isStackName } from "@/src/core/stack/naming.ts";
import { NodeBackups } from "./node_backups.adapters.ts";
import type { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import { FleetError } from "@/src/base/errors.ts";
import { machineFamily, missingOf } from "@/src/base/installed.ts";
import { installCommand, programsOf } from "@/src/base/programs.ts";
import type { VolumeSupport } from "@/src/model/nodes/node.ts";
import { BACKUP_CALLS, type BackupSubject } from "./repository/model/backup_calls.ts";
import type { DataGuard } from "@/src/features/volumes/guard/node/data_guard.ts";
import type { Faults } from "@/src/base/faults.ts";
import { inspectRepository } from "./checks/adapters/inspect.ts";
import { forgetDamaged } from "./checks/adapters/forget_damaged.ts";
import { repairRepository } from "./checks/adapters/repair.ts";
import { newestOfEach } from "./repository/core/newest_snapshots.ts";
import { CHECK_CALLS } from "./checks/check_calls.model.ts";
import { STACKS_FOLDER } from "@/src/model/containers/bind_settings.ts";
import { overlaps } from "@/src/model/data/task_data.ts";
import { fileCalls } from "./files/own_files.wiring.ts";
import { realPaths } from "./restore/adapters/real_paths.ts";
import { ProjectFolders } from "./restore/adapters/write_project.ts";
import { openBackup } from "./restore/adapters/snapshot_source.ts";
import type { OwnVolumes } from "@/src/features/volumes/wiring/volumes.ts";
import { OwnState } from "./recovery/state_backups.wiring.ts";
import type { Host } from "@/src/features/node_part.ts";
import type { Blank } from "@/src/model/data/blank_data.ts";
import { Recent } from "@/src/adapters/host/recent.ts";
import { readBlank } from "@/src/features/volumes/guard/adapters/blank_folders.ts";

const LOCATE_MS = 30_000;

type AllCalls = typeof BACKUP_CALLS & typeof CHECK_CALLS;
type SomeHandlers = Partial<Parameters<typeof serveCalls<AllCalls>>[1]>;

/** Returns the reason why this node cannot back up volumes, if there is one. */
export function backupSupport(): Pick<VolumeSupport, "BackupProblem"> {
  const missing = missingOf(programsOf("agent").filter(({ name }) => name === "restic"));
  return missing.length === 0 ? {} : {
    BackupProblem: `restic is not installed: ${installCommand(missing, machineFamily())}`,
  };
}

/** Handles the backup requests that are sent to this node. */
export class OwnBackups {
  /** Answers the calls about backups of the cluster's own state. */
  readonly state: OwnState;
  /** The freezes that this node shares with other nodes. */
  readonly moments = new Moments();
  readonly #backups: NodeBackups;
  readonly #volumes: NodeVolumes;
  readonly #guard: DataGuard;
  readonly #faults: Faults | undefined;
  readonly #projects: ProjectFolders;
  /** A snapshot never changes, and one command asks for the same record several times. */
  readonly #recordPieces = new Recent<{ Text: string; IsLast: boolean }>({
    keepMs: 30_000,
    maxValues: 4,
  });

  constructor({ engine, node, options: { dataDir }, logger: { faults } }: Host, own: OwnVolumes) {
    const { volumes, guard } = own;
    this.state = new OwnState(node, dataDir);
    this.#guard = guard;
    this.#faults = faults;
    this.#projects = new ProjectFolders(
      `${STACKS_FOLDER}/_projects`,
      (path) => mayWriteProjectTo(volumes, path),
    );
    this.#volumes = volumes;
    this.#backups = new NodeBackups(engine, volumes, dataDir, faults);
    own.setBackupSource((request, signal) =>
      openBackup((access) => this.#backups.restic(access), request, signal)
    );
  }

  async start(): Promise<void> {
    await this.#backups.start();
  }

  calls(): NodeCalls {
    return {
      ...serveCalls({ ...BACKUP_CALLS, ...CHECK_CALLS }, {
        ...this.#repositoryHandlers(),
        ...this.#saveHandlers(),
        ...this.#restoreHandlers(),
      }),
      ...this.state.calls(),
      ...fileCalls({
        volumes: this.#volumes,
        restic: (access) => this.#backups.restic(access),
        checkMounted: (name, signal) => this.#guard.checkTarget([name], signal),
        mayWriteProjectTo: (path) => mayWriteProjectTo(this.#volumes, path),
      }),
    };
  }

  /** The calls that open, list, check and repair the repository. */
  #repositoryHandlers() {
    const backups = this.#backups;
    return {
      "backup-open": ({ access, create, oldFormat }, { signal }) =>
        backups.open(access, create, signal, oldFormat),
      "backup-disk": ({ folder, names }, { signal }) => backups.onDiskOf(folder, names, signal),
      "backup-restic": ({ access }, { signal }) => backups.resticVersion(access, signal),
      "backup-blanks": ({ names }, { signal }) => this.#readBlanks(names, signal),
      "backup-unlock": ({ access }, { signal }) => backups.restic(access).clearLocks(signal),
      "backup-stacks": ({ access, stack }, { signal }) => backups.stacks(access, signal, stack),
      // `newest` keeps the newest of the same data.
      "backup-list": async ({ access, name, newest }, { signal }) => {
        const snapshots = await backups.snapshots(access, name, signal);
        return newest ? newestOfEach(snapshots) : snapshots;
      },
      "backup-check": async ({ access, snapshot }, { signal, say }) => {
        // `say` sends progress to the leader, here the number of bytes that were read so far.
        const { Bytes } = await countingBytes(
          say,
          (onBytes) => backups.check(access, snapshot, onBytes, signal),
        );
        return Bytes;
      },
      "backup-inspect": (request, { signal }) => inspectRepository(backups, request, signal),
      "backup-repair": (request, { signal }) => repairRepository(backups, request, signal),
      "backup-forget": (request, { signal }) => forgetDamaged(backups, request, signal),
    } satisfies SomeHandlers;
  }

  /** The steps of a backup. */
  #saveHandlers() {
    const backups = this.#backups;
    return {
      "backup-examine": ({ names }, { signal }) => {
        const checkSource = this.#guard.checkSource.bind(this.#guard);
        return partFlaws({ data: this.#volumes.data, checkSource }, names, signal);
      },
      "backup-read": async ({ quiet, ...subject }, { signal }) => {
        await this.#guard.checkSource(namesIn(subject), signal);
        // `unused` announces that the tasks will be stopped. Fail early if the data is in use by a
        // stranger, which the cluster cannot stop. Otherwise tasks would be stopped for a backup
        // that is bound to fail.
        if (quiet === "unused") {
          for (const name of namesIn(subject)) await this.#volumes.refuseStrangers(name, signal);
        }
        return await backups.readAhead(backupOf(subject), signal);
      },
      "backup-save": async ({ parent, quiet, moment, ...subject }, { signal, say }) => {
        await this.#guard.checkSource(namesIn(subject), signal);
        // With a `moment`, all nodes of a stack freeze their containers at the same time.
        const sharedFreeze = moment === undefined ? {} : { meet: this.moments.join(moment, say) };
        return await backups.save({ ...backupOf(subject), ...sharedFreeze }, quiet, parent, signal);
      },
      // The leader says that all nodes have reached this step of the shared freeze.
      "moment-pass": ({ id, step }) => this.moments.pass(id, step),
      "backup-record": ({ piece, ...subject }, { signal }) =>
        backups.records.write(backupOf(subject), piece, signal),
      "backup-after": ({ isSaved, ...subject }, { signal }) =>
        backups.commandsAfter(backupOf(subject), isSaved, signal),
      "backup-tidy": ({ keep, spared, prune, isFull, ownHistory, ...subject }, { signal }) =>
        backups.tidy(backupOf(subject), { keep, spared, prune, isFull, ownHistory }, signal),
    } satisfies SomeHandlers;
  }

  /** The steps of a restore, besides the replacement of the data itself. */
  #restoreHandlers() {
    const backups = this.#backups;
    return {
      "backup-unused": ({ name }, { signal }) => this.#checkUnused(name, signal),
      // Reads a piece of the record that describes a stack's backup.
      "backup-recall": ({ access, snapshot, piece }, { signal }) =>
        this.#recordPieces.getOrRead(
          JSON.stringify([access, snapshot, piece.offset]),
          () => backups.records.read(access, snapshot, piece.offset, signal),
        ),
      "real-paths": ({ paths }) => realPaths(paths),
      "project-write": async (piece) => {
        const answer = await this.#projects.receive(piece);
        // In a recovery, the app starts on copies of its files, which is reported as a fault. The
        // fault ends when the files are back in their own folder, and none went to a `spare` one.
        if (answer.written.length > 0 && !answer.spare) this.#faults?.end("file-missing");
        return answer;
      },
    } satisfies SomeHandlers;
  }

  async #readBlanks(names: readonly string[], signal: AbortSignal): Promise<Blank[]> {
    const located = await Promise.all(names.map((name) => this.#volumes.data.locate(name, signal)));
    return located.flatMap((data) => (data && readBlank(data.name, data.folder)) ?? []);
  }

  /** @throws FleetError conflict while a container uses the data */
  async #checkUnused(name: string, signal: AbortSignal): Promise<void> {
    const data = await this.#volumes.data.locate(name, signal);
    if (data) await this.#volumes.data.checkUnused(data, signal);
  }
}

/**
 * A project's files may go only to a path that can hold data. The stacks' own folders are excluded,
 * because their deployers can change them.
 */
async function mayWriteProjectTo(volumes: NodeVolumes, path: string): Promise<boolean> {
  try {
    // Only the error matters: `locate` throws for a path that cannot hold data.
    await volumes.data.locate(path, AbortSignal.timeout(LOCATE_MS));
  } catch {
    return false;
  }
  return !overlaps(path, STACKS_FOLDER);
}

type Subject = Infer<typeof BackupSubject>;

const namesIn = ({ name, others }: Subject): string[] =>
  name === undefined ? [] : [name, ...others];

function backupOf({ name = "", node, stack, services, execLabel, ...rest }: Subject) {
  if (stack !== undefined && !isStackName(stack)) {
    throw new FleetError("invalid", `"${stack}" is not a stack's name`);
  }
  return { ...rest, name, node, stack, labels: { services, execLabel } };
}
