/** Connects the managers' calls about single files of a backup to this node's adapters. */
import { FleetError } from "@/src/base/errors.ts";
import { type NodeCalls, serveCalls } from "@/src/roles/exchange/node_calls.ts";
import type { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import type { Restic } from "../repository/adapters/restic.ts";
import type { RepositoryAccess } from "../repository/model/backup_repository.ts";
import { ArrivingOrders } from "../restore/adapters/arriving_orders.ts";
import { putKept, putProject, putSaved } from "./adapters/put_sources.ts";
import { firstWithPath, listSaved, savedArchive } from "./adapters/saved_files.ts";
import { olderVersions } from "./adapters/saved_versions.ts";
import { FILE_CALLS } from "./file_calls.model.ts";

interface Parts {
  readonly volumes: NodeVolumes;
  readonly restic: (access: RepositoryAccess) => Restic;
  /** Refuses data whose disk is not mounted. */
  readonly checkMounted: (name: string, signal: AbortSignal) => Promise<void>;
  readonly mayWriteProjectTo: (path: string) => Promise<boolean>;
}

export function fileCalls({ volumes, restic, checkMounted, mayWriteProjectTo }: Parts): NodeCalls {
  const orders = new ArrivingOrders();
  return serveCalls(FILE_CALLS, {
    "backup-files": (request, { signal }) => listSaved(restic(request.access), request, signal),
    "backup-find": async (request, { signal }) => ({
      Backup: await firstWithPath(restic(request.access), request, signal),
    }),
    "backup-versions": (request, { signal }) =>
      olderVersions(restic(request.access), request, signal),
    "backup-archive": (request, { signal }) =>
      savedArchive(restic(request.access), request, signal),
    "backup-put": async (request, { signal }) => {
      await checkMounted(request.name, signal);
      return await putSaved(volumes, restic(request.access), request, signal);
    },
    "kept-put": async (request, { signal }) => {
      await checkMounted(request.name, signal);
      return await putKept(volumes, request, signal);
    },
    "project-put": async (request, { signal }) => {
      const order = orders.add(request);
      if (!order) return {};
      if (!await mayWriteProjectTo(request.path)) {
        throw new FleetError("conflict", `fleet may not write ${request.path}: add --to FOLDER`);
      }
      return { Result: await putProject(volumes, order, request, signal) };
    },
  });
}
