/**
 * Offers restic's snapshots as the new data of a restore, under paths of the form `/SNAPSHOT/PATH`.
 * restic reads without a lock, so the locks of a lost node cannot prevent a restore.
 */
import { isSetIdForbidden, SET_ID_FORBIDDEN } from "@/src/adapters/host/set_id_bits.ts";
import { FleetError } from "@/src/base/errors.ts";
import { cleanPath, dataTitle, isFolder } from "@/src/model/data/task_data.ts";
import type { Restic } from "../../repository/adapters/restic.ts";
import { isWithin } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import { SnapshotListing } from "./snapshot_listing.ts";
import type { Origin, Source } from "@/src/features/volumes/replace/adapters/source.ts";
import { checkRestorable, readSnapshot } from "../../checks/adapters/restorable.ts";
import type { RepositoryAccess } from "../../repository/model/backup_repository.ts";
import type { ReplaceRequest } from "@/src/features/volumes/replace/model/replacement.ts";
import { restorePaths } from "./restore_paths.ts";
import { partUnderVolumeName } from "../../records/model/old_records.ts";

function parseSourcePath(sourcePath: string): { snapshot: string; path: string } {
  const slash = sourcePath.indexOf("/", 1);
  return { snapshot: sourcePath.slice(1, slash), path: sourcePath.slice(slash) };
}

/**
 * Checks the snapshots and reads their lists of files. `source.ts` explains the result's methods.
 * @param wanted the id of each name's snapshot
 * @throws FleetError not-found, unavailable
 */
export async function snapshotSource(
  restic: Restic,
  wanted: ReadonlyMap<string, string>,
  signal: AbortSignal,
): Promise<Source> {
  // If this process may not set setuid and setgid bits, restic silently restores wrong modes.
  if (isSetIdForbidden()) throw new FleetError("unavailable", SET_ID_FORBIDDEN);
  const listings = await checkedListings(restic, [...new Set(wanted.values())], signal);
  const origins = new Map<string, Origin>();
  for (const [name, id] of wanted) {
    const origin = originIn(listings.get(id)!, id, name, wanted.size === 1);
    if (origin) origins.set(name, origin);
  }
  return {
    origins,
    isMovable: false,
    lacks: (name) =>
      new FleetError("not-found", `snapshot ${wanted.get(name)} has no ${dataTitle(name)}`),
    linkTarget(name, outer) {
      const origin = origins.get(name);
      if (!origin || wanted.get(name) !== wanted.get(outer.name)) return undefined;
      // Data is saved under its real path. If that is outside the outer data, a link led there.
      if (isWithin(origin.from, origins.get(outer.name)!.from)) return undefined;
      return parseSourcePath(origin.from).path;
    },
    list(from, take, signal) {
      const { snapshot, path } = parseSourcePath(from);
      return listings.get(snapshot)!.list(path, take, signal);
    },
    async write(sourcePaths, root, signal) {
      const bySnapshot = Map.groupBy(sourcePaths.map(parseSourcePath), (file) => file.snapshot);
      for (const [snapshot, inSnapshot] of bySnapshot) {
        const paths = inSnapshot.map(({ path }) => path);
        const { sparseFiles, exactBytes } = listings.get(snapshot)!;
        const files = { snapshot, paths, sparseFiles, exactBytes };
        await restorePaths(restic, files, `${root}/${snapshot}`, signal);
      }
    },
    async archive(from, output, signal) {
      const { snapshot, path } = parseSourcePath(from);
      await readSnapshot(restic, ["dump", snapshot, path], { signal, output });
    },
    archiveDepth: (from) => parseSourcePath(from).path.split("/").length - 1,
    leastBytes: (signal) => leastBytes(restic, [...listings.keys()], signal),
  };
}

/** Lists the snapshots while they are checked. The check's refusal wins, as it names a way out. */
async function checkedListings(
  restic: Restic,
  ids: readonly string[],
  caller: AbortSignal,
): Promise<Map<string, SnapshotListing>> {
  const refused = new AbortController();
  const signal = AbortSignal.any([caller, refused.signal]);
  const listAll = async () => {
    const listings = new Map<string, SnapshotListing>();
    for (const id of ids) listings.set(id, await SnapshotListing.open(restic, id, signal));
    return listings;
  };
  const listing = listAll();
  const checking = checkRestorable(restic, ids, caller).catch((error) => refused.abort(error));
  await Promise.allSettled([listing, checking]);
  signal.throwIfAborted();
  return await listing;
}

/**
 * Where a snapshot has the data of a volume or folder. Undefined if it has none. The `parts` of a
 * snapshot are the volumes and folders in it.
 * @param isOnlyName whether the restore has no other volume or folder
 */
function originIn(
  { parts }: SnapshotListing,
  id: string,
  name: string,
  isOnlyName: boolean,
): Origin | undefined {
  const part = parts.find((part) => part.name === name) ??
    (isOnlyName ? partUnderVolumeName(parts, name) : undefined);
  const { path = "", parents } = part ?? {};
  // The path comes from the repository, and must not lead out of the restored files.
  if (!isFolder(path) || path !== cleanPath(path)) return undefined;
  return { from: `/${id}${path}`, parents };
}

/**
 * A lower bound of the room that the snapshots need. A listing counts small holes in sparse files,
 * while `raw-data` counts equal blocks once. If restic cannot restore those, the listed sizes hold,
 * and the result is `Infinity`.
 */
async function leastBytes(
  restic: Restic,
  ids: readonly string[],
  signal: AbortSignal,
): Promise<number> {
  const keepsHoles = (await restic.restoreFlags(signal)).includes("--sparse");
  if (!keepsHoles) return Infinity;
  const stats = await restic.json<{ total_size: number; total_uncompressed_size?: number }>(
    ["stats", "--no-lock", "--mode", "raw-data", ...ids],
    { signal },
  );
  return stats.total_uncompressed_size ?? stats.total_size;
}

/** Opens the snapshots that a request to replace data names. @throws FleetError invalid */
export async function openBackup(
  restic: (access: RepositoryAccess) => Restic,
  { parts, access }: ReplaceRequest,
  signal: AbortSignal,
): Promise<Source> {
  if (!access) throw new FleetError("invalid", "the request names no backup repository");
  const snapshotIds = new Map<string, string>();
  for (const { name, version } of parts) {
    if (version) snapshotIds.set(name, version);
  }
  return await snapshotSource(restic(access), snapshotIds, signal);
}
