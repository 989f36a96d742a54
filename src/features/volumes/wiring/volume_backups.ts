import { checkReplaceable } from "../adapters/swap.ts";
import type { EngineApi } from "../../../adapters/docker/engine.ts";
import { Moments } from "../adapters/moments.ts";
import { isStackName } from "../../../core/stack/naming.ts";
import { NodeBackups } from "../adapters/node_backups.ts";
import type { NodeVolumes } from "../adapters/node_volumes.ts";
import { FleetError } from "../../../base/errors.ts";
import { resultLines } from "../../../base/http/result_lines.ts";
import { machineFamily, missingOf } from "../../../base/installed.ts";
import { installCommand, programsOf } from "../../../base/programs.ts";
import { decode } from "../../../model/json.ts";
import type { VolumeSupport } from "../../../model/node.ts";
import { isDataName } from "../../../model/task_data.ts";
import { checkRepository } from "../model/backup_repository.ts";
import { isSnapshotId } from "../model/snapshot.ts";
import { KeepRules } from "../../../model/volume_backup.ts";
import type { DataGuard } from "../node/data_guard.ts";
import type { BackupRequest } from "../leader/backup_requests.ts";
import { longCall } from "../../../roles/exchange/node_calls.ts";
import type { NodeCall, NodeCalls } from "../../../roles/exchange/node_calls.ts";
import type { Faults } from "../../../base/faults.ts";

const PROGRESS_MS = 1_000;

/** Returns the reason why this node cannot back up volumes, if there is one. */
export function backupSupport(): Pick<VolumeSupport, "BackupProblem"> {
  const missing = missingOf(programsOf("agent").filter(({ name }) => name === "restic"));
  return missing.length === 0 ? {} : {
    BackupProblem: `restic is not installed: ${installCommand(missing, machineFamily())}`,
  };
}

/** Handles the backup requests that are sent to this node. */
export class OwnBackups {
  readonly #backups: NodeBackups;
  readonly #volumes: NodeVolumes;
  readonly #guard: DataGuard;
  readonly #moments = new Moments();

  constructor(
    engine: EngineApi,
    volumes: NodeVolumes,
    guard: DataGuard,
    dataDir: string,
    faults?: Faults,
  ) {
    this.#guard = guard;
    this.#volumes = volumes;
    this.#backups = new NodeBackups(engine, volumes, dataDir, faults);
  }

  async start(): Promise<void> {
    await this.#backups.start();
  }

  calls(): NodeCalls {
    const backups = this.#backups;
    return {
      "backup-unused": longCall((query, signal) =>
        this.#checkUnused(checkedName(query.get("name") ?? ""), signal)
      ),
      "backup-aside": longCall(async (query, signal) => {
        const name = checkedName(query.get("name") ?? "");
        await this.#checkRestorable(name, signal);
        return await this.#volumes.received.fillFromAside(name, query.get("id") ?? "", signal);
      }),
      "backup-open": backupCall(({ access, create, oldFormat }, signal) =>
        backups.open(access, create, signal, oldFormat)
      ),
      "backup-restic": backupCall(({ access }, signal) => backups.resticVersion(access, signal)),
      "backup-read": backupCall(async ({ backup, names, quiet }, signal) => {
        await this.#guard.checkSource(names, signal);
        // Fail early if the data is in use by a container that the cluster cannot stop. Otherwise
        // tasks would be stopped for a backup that is bound to fail.
        for (const each of quiet === "unused" ? names : []) {
          await this.#volumes.refuseStrangers(each, signal);
        }
        return await backups.readAhead(backup, signal);
      }),
      "backup-save": backupCall(async ({ backup, names, parent, quiet, moment }, signal, say) => {
        await this.#guard.checkSource(names, signal);
        const together = moment === undefined ? {} : { meet: this.#moments.join(moment, say) };
        return await backups.save({ ...backup, ...together }, quiet, parent, signal);
      }),
      "moment-pass": longCall((query) =>
        Promise.resolve().then(() =>
          this.#moments.pass(query.get("id") ?? "", query.get("step") ?? "")
        )
      ),
      "backup-stacks": backupCall(({ access }, signal) => backups.stacks(access, signal)),
      "backup-record": backupCall(({ backup, piece }, signal) =>
        backups.records.write(backup, piece, signal)
      ),
      "backup-recall": backupCall(({ access, snapshot, piece }, signal) =>
        backups.records.read(access, snapshot, piece.offset, signal)
      ),
      "backup-after": backupCall(({ backup, isSaved }, signal) =>
        backups.commandsAfter(backup, isSaved, signal)
      ),
      "backup-unlock": backupCall(({ access, tidying: { hosts } }, signal) =>
        backups.clearLocks(access, hosts, Date.now(), signal)
      ),
      "backup-tidy": backupCall(({ backup, tidying }, signal) =>
        backups.tidy(backup, tidying, signal)
      ),
      "backup-list": backupCall(({ access, name, sets }, signal) =>
        backups.snapshots(access, name || undefined, signal, sets)
      ),
      "backup-fetch": backupCall(async ({ access, name, snapshot }, signal) => {
        await this.#checkRestorable(name, signal);
        return await backups.fetch(access, name, snapshot, signal);
      }),
      "backup-check": backupCall(async ({ access, snapshot }, signal, say) => {
        let bytes = 0;
        const timer = setInterval(() => say({ Bytes: bytes }), PROGRESS_MS);
        try {
          await backups.check(access, snapshot, (count) => bytes += count, signal);
          return bytes;
        } finally {
          clearInterval(timer);
        }
      }),
    };
  }

  /** Fails before tasks are stopped for a restore that could not put its data in place. */
  async #checkRestorable(name: string, signal: AbortSignal): Promise<void> {
    await this.#volumes.refuseStrangers(name, signal);
    const data = await this.#volumes.data.locate(name, signal);
    if (data) checkReplaceable(data.folder);
  }

  /** @throws FleetError conflict while a container uses the data */
  async #checkUnused(name: string, signal: AbortSignal): Promise<void> {
    const data = await this.#volumes.data.locate(name, signal);
    if (data) await this.#volumes.data.checkUnused(data, signal);
  }
}

type Checked = ReturnType<typeof checkedRequest>;

function backupCall(
  call: (
    request: Checked,
    signal: AbortSignal,
    say: (progress: object) => void,
  ) => Promise<unknown>,
): NodeCall {
  return (query, signal) => {
    const request = checkedRequest(query);
    return resultLines((say) => call(request, signal, say));
  };
}

function checkedRequest(query: URLSearchParams) {
  const { access, name = "", snapshot = "", parent = "", ...request } = JSON.parse(
    query.get("request") ?? "{}",
  ) as BackupRequest;
  const { services = {}, execLabel, quiet = "freeze", isSaved = false } = request;
  const { create = false, prune = false, hosts = [], ownHistory = false } = request;
  const keep = decode(KeepRules, request.keep ?? {}, "keep");
  // Validate the repository's URL and environment variables, which come from a manager. Some
  // values make restic run other programs, and would give that manager root access to this node.
  checkRepository(access.url, access.env);
  const { others = [], slots = {}, sets = false, node } = request;
  const names = name === "" ? [] : [name, ...others].map(checkedName);
  for (const id of [snapshot, parent]) {
    if (id !== "" && !isSnapshotId(id)) {
      throw new FleetError("invalid", `"${id}" is not a snapshot`);
    }
  }
  const { stack, moment, piece = { offset: 0 } } = request;
  if (stack !== undefined && !isStackName(stack)) {
    throw new FleetError("invalid", `"${stack}" is not a stack's name`);
  }
  const backup = { access, name, others, slots, node, stack, labels: { services, execLabel } };
  const tidying = { keep, prune, hosts, ownHistory };
  const more = {
    isSaved,
    create,
    oldFormat: request.oldFormat === true,
    sets,
    tidying,
    moment,
    piece,
  };
  return { access, backup, name, names, snapshot, parent, quiet, ...more };
}

function checkedName(name: string): string {
  if (isDataName(name)) return name;
  throw new FleetError("invalid", `"${name}" is not a volume name`);
}
