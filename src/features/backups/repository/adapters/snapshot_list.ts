/**
 * Runs `restic snapshots`, and keeps only the fields that fleet uses. Years of backups make tens of
 * thousands of snapshots, so the list is read object by object.
 */
import { FleetError } from "@/src/base/errors.ts";
import { REPAIR } from "../../records/model/damage_words.ts";
import type { Restic } from "./restic.ts";
import { unreadSnapshotIn } from "./restic_words.ts";
import { EXACT } from "./tag_names.ts";
import { tagArgs } from "./write_tags.ts";

/** The fields of restic's snapshot that fleet uses. */
export interface Listed {
  readonly id: string;
  readonly time: string;
  readonly hostname: string;
  readonly tags?: readonly string[] | null;
  /** The snapshot of which this one is a copy. */
  readonly original?: string;
  readonly summary?: { readonly total_bytes_processed?: number };
}

interface Listing {
  /** Lists only the snapshots that have any of these tags. */
  readonly tags?: readonly string[];
  /** Further arguments of `restic snapshots`. */
  readonly args?: readonly string[];
  /** Keeps the {@link EXACT} tags, which can be large. */
  readonly withExactBytes?: boolean;
  readonly signal: AbortSignal;
  readonly onError?: (line: string) => void;
}

/**
 * Lists the snapshots that restic can read. Tags and host names repeat often, so equal texts are
 * kept only once. A snapshot then takes less than 1 KiB of memory.
 */
export async function listSnapshots(
  restic: Restic,
  { tags = [], args = [], withExactBytes = false, ...run }: Listing,
): Promise<Listed[]> {
  const texts = new Map<string, string>();
  const shared = (text: string): string => {
    if (!texts.has(text)) texts.set(text, text);
    return texts.get(text)!;
  };
  const isKept = (tag: string): boolean => withExactBytes || !tag.startsWith(EXACT);
  const snapshots: Listed[] = [];
  const take = ({ id, time, hostname, tags, original, summary }: Listed): void => {
    const bytes = summary?.total_bytes_processed;
    snapshots.push({
      id,
      time,
      hostname: shared(hostname),
      tags: tags?.filter(isKept).map(shared) ?? [],
      ...(original !== undefined && { original }),
      ...(bytes !== undefined && { summary: { total_bytes_processed: bytes } }),
    });
  };
  await restic.list(["snapshots", "--no-lock", ...tagArgs(tags), ...args], run, take);
  return snapshots;
}

/**
 * Like {@link listSnapshots}, but fails if a snapshot is unreadable. Use it to decide what to
 * remove: restic leaves an unreadable snapshot out of the list, and the snapshots that only this
 * one refers to would then look unused.
 * @throws FleetError unavailable
 */
export async function listForRemoval(
  restic: Restic,
  tags: readonly string[],
  signal: AbortSignal,
): Promise<Listed[]> {
  let unread: string | undefined;
  const onError = (line: string): void => {
    unread ??= unreadSnapshotIn(line);
  };
  const snapshots = await listSnapshots(restic, { tags, signal, onError });
  if (unread === undefined) return snapshots;
  throw new FleetError("unavailable", `restic cannot read the snapshot ${unread}: run ${REPAIR}`);
}
