/** Makes the tags for a new snapshot in restic. */
import type { RepositoryAccess } from "../model/backup_repository.ts";
import type { Parent } from "@/src/features/volumes/disks/adapters/parents.ts";
import type { Part } from "./read_tags.ts";
import {
  ANCESTOR,
  BY_HAND,
  CLUSTER,
  CONTENT,
  MISSING,
  NODE,
  PARENTS,
  PART,
  PASS,
  PATH,
  SET,
  SLOT,
  STACK,
  WHOLE,
} from "./tag_names.ts";
import type { Content, Lineage } from "@/src/features/volumes/content/content.model.ts";
import { plainId } from "@/src/model/cluster/descent.ts";

/** The node's name in tags. Without a name, the host name stands in. */
export const taggedNode = (name: string = Deno.hostname()): string => name.replaceAll(",", "");

/** Escapes texts and joins them with `=`. restic splits tags at commas; slashes stay readable. */
const tagValue = (...texts: string[]) =>
  texts.map((text) => encodeURIComponent(text).replaceAll("%2F", "/")).join("=");

/** Where a new snapshot comes from, and what else its tags say about its backup. */
export interface Origin {
  readonly access: RepositoryAccess;
  readonly node?: string | undefined;
  readonly stack?: string | undefined;
  readonly isByHand?: boolean | undefined;
  /** For each name, values that change when its data is moved, restored or replaced. */
  readonly lineages?: Readonly<Record<string, Lineage>> | undefined;
  /** The names that the backup could not save. */
  readonly missing?: readonly string[] | undefined;
}

export const missingTags = ({ missing = [] }: Origin): string[] =>
  missing.map((name) => MISSING + tagValue(name));

/** The tags that name a snapshot's cluster, node and stack. */
export function originTags(access: RepositoryAccess, node?: string, stack?: string): string[] {
  const { cluster, ancestors = [] } = access;
  const tags: string[] = [];
  if (cluster !== undefined) tags.push(CLUSTER + plainId(cluster));
  tags.push(...ancestors.map(({ ID, Until }) => ANCESTOR + tagValue(ID, Until)));
  tags.push(NODE + taggedNode(node));
  if (stack !== undefined) tags.push(STACK + stack);
  return tags;
}

/** The tags as arguments of restic. */
export const tagArgs = (tags: readonly string[]): string[] => tags.flatMap((tag) => ["--tag", tag]);

const parentText = ({ uid, gid, mode }: Parent): string => `${uid}.${gid}.${mode.toString(8)}`;

/** A volume or folder that is about to be saved. `content` lets later backups notice lost data. */
type NewPart = Required<Part> & { readonly content?: Content | undefined };

/** All tags of a new snapshot of data. `isLive` marks a live one; see {@link PASS}. */
export function tagsOf(from: Origin, parts: readonly NewPart[], isLive: boolean): string[] {
  const origin = originTags(from.access, from.node, from.stack);
  if (isLive) return [PASS, ...origin];
  const facts = parts.flatMap((part) => partTags(part, from));
  if (from.isByHand) facts.push(BY_HAND);
  facts.push(...missingTags(from));
  if (parts.length === 1 && from.stack === undefined) return [WHOLE, ...origin, ...facts];
  const kind = from.stack === undefined ? SET : PART;
  const paths = parts.map(({ name, path }) => PATH + tagValue(name, path));
  return [kind, ...origin, ...paths, ...facts];
}

/** The tags that describe one volume or folder. */
function partTags({ name, slots, parents, content }: NewPart, from: Origin): string[] {
  const tags = slots.map((slot) => SLOT + tagValue(name, slot));
  tags.push(PARENTS + tagValue(name, parents.map(parentText).join("/")));
  if (content) {
    const json = JSON.stringify({ ...content, ...from.lineages?.[name] });
    tags.push(CONTENT + tagValue(name, json));
  }
  return tags;
}
