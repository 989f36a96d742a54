/** Uses `restic find` to name the snapshots that need certain data. */
import { FleetError } from "@/src/base/errors.ts";
import type { RepositoryReader } from "../../repository/adapters/repository_reader.ts";

/** `restic find` prints this if it takes the blobs of missing packs from the index. */
const USES_INDEX_FOR_MISSING_PACKS = /^some pack files are missing/;
/** `restic find` says "in" after a match, and "which belongs to" after an unreadable tree. */
const SNAPSHOT_LINE = /^ \.\.\. (in|which belongs to) snapshot ([0-9a-f]{8})/;
/** The most ids that one run of restic gets. */
export const MAX_IDS = 5_000;

/** The packs or blobs that `restic find` searches for. */
export interface Query {
  readonly flag: "--pack" | "--blob";
  readonly ids: readonly string[];
}

interface SearchResult {
  /** The snapshots whose files need one of the packs or blobs. */
  readonly matching: Set<string>;
  /** The snapshots with a tree that cannot be read. */
  readonly unreadable: Set<string>;
}

/**
 * Those of the snapshots whose files need one of the query's packs or blobs.
 * @throws FleetError unavailable if the answer could be incomplete
 */
export async function snapshotsUsing(
  reader: RepositoryReader,
  snapshots: readonly string[],
  query: Query,
): Promise<Set<string>> {
  const hasMissingPack = query.flag === "--pack" &&
    query.ids.some((id) => reader.bad.get(id)?.Flaw === "missing");
  let hasUsedIndex = false;
  const { matching, unreadable } = await search(reader, snapshots, query, (line) => {
    if (USES_INDEX_FOR_MISSING_PACKS.test(line)) hasUsedIndex = true;
  });
  // restic 0.12.0 silently skips a missing pack.
  const hasSkippedPack = hasMissingPack && !hasUsedIndex;
  if (unreadable.size > 0 || hasSkippedPack) {
    throw new FleetError("unavailable", "restic could not search all snapshots");
  }
  return matching;
}

/** Runs `restic find`, and reads the snapshots from its output. */
export async function search(
  reader: RepositoryReader,
  snapshots: readonly string[],
  query: Query,
  onError: (line: string) => void = () => {},
): Promise<SearchResult> {
  const wanted = new Set(snapshots);
  const matching = new Set<string>();
  const unreadable = new Set<string>();
  // restic prints a line "Found tree" or "Found blob", and names the snapshot in a later line.
  let isTreeMatch = false;
  const onLine = (line: string): void => {
    if (line.startsWith("Found ")) isTreeMatch = line.startsWith("Found tree");
    const [, relation, snapshot = ""] = SNAPSHOT_LINE.exec(line) ?? [];
    if (!wanted.has(snapshot)) return;
    // A tree in a bad pack counts only if it cannot be read.
    if (relation === "which belongs to") unreadable.add(snapshot);
    else if (!isTreeMatch) matching.add(snapshot);
  };
  for (const snapshotBatch of batches(snapshots)) {
    const snapshotFlags = snapshotBatch.map((id) => `--snapshot=${id}`);
    for (const idBatch of batches(query.ids)) {
      await reader.command(["find", ...snapshotFlags, query.flag, ...idBatch], { onLine, onError });
    }
  }
  return { matching, unreadable };
}

/** Splits ids into lists that fit into one run of restic. */
export function* batches(ids: readonly string[]): Iterable<readonly string[]> {
  for (let start = 0; start < ids.length; start += MAX_IDS) yield ids.slice(start, start + MAX_IDS);
}
