import { checkReplaceable } from "../adapters/swap.ts";
import type { EngineApi } from "../../../adapters/docker/engine.ts";
import { NodeBackups } from "../adapters/node_backups.ts";
import type { NodeVolumes } from "../adapters/node_volumes.ts";
import { FleetError } from "../../../base/errors.ts";
import type { HttpAnswer } from "../../../base/http/answer.ts";
import { resultLines } from "../../../base/http/result_lines.ts";
import { machineFamily, missingOf } from "../../../base/installed.ts";
import { installCommand, programsOf } from "../../../base/programs.ts";
import { decode } from "../../../model/json.ts";
import type { VolumeSupport } from "../../../model/node.ts";
import { isDataName } from "../../../model/task_data.ts";
import { checkRepository, isSnapshotId, KeepRules } from "../../../model/volume_backup.ts";
import type { BackupRequest } from "../leader/backup_requests.ts";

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

  constructor(engine: EngineApi, volumes: NodeVolumes, dataDir: string) {
    this.#volumes = volumes;
    this.#backups = new NodeBackups(engine, volumes, dataDir);
  }

  async start(): Promise<void> {
    await this.#backups.start();
  }

  /** Returns the answer to a request, or undefined if the request is not about backups. */
  answer(path: string, query: URLSearchParams, signal: AbortSignal): HttpAnswer | undefined {
    if (path === "backup-aside" || path === "backup-unused") {
      const name = checkedName(query.get("name") ?? "");
      return resultLines(async () => {
        if (path === "backup-unused") return await this.#checkUnused(name, signal);
        await this.#checkRestorable(name, signal);
        return await this.#volumes.received.fillFromAside(name, query.get("id") ?? "", signal);
      });
    }
    if (!path.startsWith("backup-")) return undefined;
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
    const backups = this.#backups;
    const backup = { access, name, others, slots, node, labels: { services, execLabel } };
    switch (path) {
      case "backup-open":
        return resultLines(() => backups.open(access, create, signal));
      case "backup-read":
        return resultLines(async () => {
          // Fail early if the data is in use by a container that the cluster cannot stop. Otherwise
          // tasks would be stopped for a backup that is bound to fail.
          for (const each of quiet === "unused" ? names : []) {
            await this.#volumes.refuseStrangers(each, signal);
          }
          return await backups.readAhead(backup, signal);
        });
      case "backup-save":
        return resultLines(() => backups.save(backup, quiet, parent, signal));
      case "backup-after":
        return resultLines(() => backups.commandsAfter(backup, isSaved, signal));
      case "backup-unlock":
        return resultLines(() => backups.clearLocks(access, hosts, Date.now(), signal));
      case "backup-tidy":
        return resultLines(() => backups.tidy(backup, { keep, prune, hosts, ownHistory }, signal));
      case "backup-list":
        return resultLines(() => backups.snapshots(access, name || undefined, signal, sets));
      case "backup-fetch":
        return resultLines(async () => {
          await this.#checkRestorable(name, signal);
          return await backups.fetch(access, name, snapshot, signal);
        });
      case "backup-check":
        return resultLines(async (say) => {
          let bytes = 0;
          const timer = setInterval(() => say({ Bytes: bytes }), PROGRESS_MS);
          try {
            await backups.check(access, snapshot, (count) => bytes += count, signal);
            return bytes;
          } finally {
            clearInterval(timer);
          }
        });
    }
    return undefined;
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

function checkedName(name: string): string {
  if (isDataName(name)) return name;
  throw new FleetError("invalid", `"${name}" is not a volume name`);
}
