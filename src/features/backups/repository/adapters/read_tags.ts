/** Reads what the tags of a snapshot in restic say. */
import { maybeJson } from "@/src/base/parse_json.ts";
import { decode } from "@/src/model/json.ts";
import type { RepositoryAccess } from "../model/backup_repository.ts";
import type { Parent } from "@/src/features/volumes/disks/adapters/parents.ts";
import {
  ANCESTOR,
  CLUSTER,
  CONTENT,
  HAS,
  MISSING,
  NODE,
  PARENTS,
  PART,
  PARTIAL,
  PATH,
  SET,
  SLOT,
} from "./tag_names.ts";
import { Content } from "@/src/features/volumes/content/content.model.ts";
import { type Ancestor, plainId } from "@/src/model/cluster/descent.ts";
import { timeMs } from "@/src/model/meta.ts";

/** restic prints null, or no field, for a snapshot without tags. */
type Tags = readonly string[] | null | undefined;

/** One volume or folder in a snapshot. */
export interface Part {
  readonly name: string;
  readonly slots: readonly string[];
  /** Where the data is in the snapshot; undefined if the snapshot has nothing else. */
  readonly path?: string;
  /** The folders above the data, nearest first. Absent if no tag has them. */
  readonly parents?: readonly Parent[];
}

export const hasTag = (snapshot: { readonly tags?: Tags }, tag: string): boolean =>
  snapshot.tags?.includes(tag) ?? false;

/** The rest of each tag that begins with `prefix`. */
export const valuesOf = (tags: Tags, prefix: string): string[] =>
  (tags ?? []).filter((tag) => tag.startsWith(prefix)).map((tag) => tag.slice(prefix.length));

export const nodeOf = (tags: Tags): string | undefined => valuesOf(tags, NODE)[0];
export const clusterOfTags = (tags: Tags): string | undefined => valuesOf(tags, CLUSTER)[0];
/** Whether this cluster made the snapshot. True for all if the access names no cluster. */
export const isOfCluster = (tags: Tags, { cluster }: RepositoryAccess): boolean =>
  cluster === undefined || valuesOf(tags, CLUSTER).includes(plainId(cluster));

/** Reads tags of the form `NAME=VALUE`. One broken tag must not hide all other snapshots. */
function pairsOf(tags: Tags, prefix: string): [name: string, value: string][] {
  return valuesOf(tags, prefix).map((text) => {
    // This splits the text at `=`, and undoes the escapes of `tagValue`.
    const [pair] = new URLSearchParams(text);
    return pair ?? ["", ""];
  });
}

/** The short ids of the snapshots of data that a {@link RECORD} names. */
export const partIdsOf = (tags: Tags): string[] =>
  valuesOf(tags, HAS).filter((id) => HAS + id !== PARTIAL);

/** restic can reorder tags, so the times give the order. */
export const ancestorsOfTags = (tags: Tags): Ancestor[] =>
  pairsOf(tags, ANCESTOR).map(([ID, Until]) => ({ ID, Until }))
    .sort((a, b) => timeMs(a.Until) - timeMs(b.Until));

export const missingOf = (tags: Tags): string[] => pairsOf(tags, MISSING).map(([name]) => name);

/** The field `Missing` for an entry in a list of backups. A complete backup has no such field. */
export function missingField(tags: Tags): { Missing?: string[] } {
  const Missing = missingOf(tags);
  return Missing.length > 0 ? { Missing } : {};
}

/** The sizes and creation times that the tags record, by name. A broken tag gives no entry. */
export function contentsOf(tags: Tags): Map<string, Content> {
  const contents = new Map<string, Content>();
  for (const [name, json] of pairsOf(tags, CONTENT)) {
    try {
      contents.set(name, decode(Content, maybeJson(json), "content"));
    } catch {
      // One broken tag must not hide the others.
    }
  }
  return contents;
}

/** The volumes and folders in a snapshot. */
export function partsOf(
  { tags, hostname }: { readonly tags?: Tags; readonly hostname: string },
): Part[] {
  const valuesFor = (name: string, prefix: string) =>
    pairsOf(tags, prefix).filter(([key]) => key === name).map(([, value]) => value);
  const part = (name: string) => ({
    name,
    slots: valuesFor(name, SLOT),
    ...parentsIn(valuesFor(name, PARENTS)[0] ?? ""),
  });
  // Only a set and a stack's snapshot have their names in tags. Any other uses the host field.
  if (!tags?.includes(SET) && !tags?.includes(PART)) return [part(hostname)];
  return pairsOf(tags, PATH).map(([name, path]) => ({ ...part(name), path }));
}

/** Reads the value of a {@link PARENTS} tag. An empty or broken value gives no field. */
function parentsIn(text: string): Pick<Part, "parents"> {
  const parents = [];
  for (const field of text.split("/")) {
    const [, uid, gid, mode] = /^(\d{1,10})\.(\d{1,10})\.([0-7]{1,4})$/.exec(field) ?? [];
    if (mode === undefined) return {};
    parents.push({ uid: Number(uid), gid: Number(gid), mode: parseInt(mode, 8) });
  }
  return { parents };
}
