/** A row of the table `job`: the fields that all kinds share. Each feature adds its own kinds. */
import { type Infer, list, obj, opt, str, variant } from "./json.ts";
import { metaFields } from "./meta.ts";

/** The nodes that a job waits for, and when one of them last advanced. */
export const Silence = obj({ NodeIDs: list(str), Since: str });
export type Silence = Infer<typeof Silence>;

/** The schema of a kind begins with these fields, and adds `Kind` and its own facts. */
export const commonJobFields = {
  ...metaFields,
  /** Set for the job of a whole stack. */
  Stack: opt(str),
  /** The time by which nodes know the job, if they must. */
  StartedAt: opt(str),
  /** Why a step that cannot be given up fails. The leader keeps trying. */
  Problem: opt(str),
  /** Set while the job's calls to nodes do not advance. */
  Stall: opt(Silence),
};

/** The row of each kind. A feature adds its own with `declare module`. */
// deno-lint-ignore no-empty-interface
export interface JobsByKind {}
export type StoredKind = keyof JobsByKind;
export type StoredJob = JobsByKind[StoredKind];

/** A row without the fields that the store sets. */
export type NewRow<Row> = Row extends unknown ? Omit<Row, "Version" | "CreatedAt" | "UpdatedAt">
  : never;

/** What the store needs to know of the schema of one or several kinds. */
export interface KindSchema {
  readonly entries: { readonly Kind: { readonly options: readonly string[] } };
}

/** The schema of the whole table. */
export const anyJobOf = (schemas: readonly KindSchema[]) =>
  variant("Kind", schemas as unknown as ReturnType<typeof obj<{ Kind: typeof str }>>[]);
