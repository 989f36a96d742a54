/**
 * The audit log: a stored record of each request to change the cluster, and its form in the API.
 */
import { type Infer, int, obj, opt, str } from "../json.ts";
import { metaFields } from "../meta.ts";

/**
 * A request to change the cluster, and its result. The record is stored in the same log entry as
 * the change, so its `Version.Index` is also the new version of the changed object.
 */
export const Audit = obj({
  ...metaFields,
  /**
   * Who made the request. Examples: `root (uid 0)`, `certificate alice`,
   * `root (uid 0) via dashboard`.
   */
  Actor: str,
  /** Node id of the manager that received the request. */
  Via: opt(str),
  /** The requested change, such as `service.update`. */
  Action: str,
  ObjectType: str,
  ObjectID: opt(str),
  ObjectName: opt(str),
  /** The object's version before the change; absent for a new object. */
  From: opt(int),
  /** What has changed in an account or a service, such as `role viewer -> administrator`. */
  Changes: opt(str),
  /** Why the request was refused; absent for a successful one. */
  Refusal: opt(str),
});
export type Audit = Infer<typeof Audit>;

/** An entry of `GET /fleet/audit`. */
export interface ShownAudit {
  readonly ID: string;
  readonly Time: string;
  readonly Actor: string;
  readonly Via: string;
  readonly Action: string;
  readonly Object: { readonly Type: string; readonly ID: string; readonly Name: string };
  readonly From?: number;
  readonly To?: number;
  /** What has changed in an account or a service. */
  readonly Changes?: string;
  readonly Result: string;
}

/** Number of entries that are kept; the oldest are removed first. */
export const MAX_AUDIT_ENTRIES = 2_000;
/** A full log first drops its refusals beyond this number, so that a stranger pushes out no change. */
const MAX_AUDIT_REFUSALS = 500;

/** The entries that a log must drop to get back to its limit. */
export function excessEntries(entries: readonly Audit[]): Audit[] {
  const excess = entries.length - MAX_AUDIT_ENTRIES;
  if (excess <= 0) return [];
  const oldestFirst = entries
    .toSorted((a, b) => a.Version.Index - b.Version.Index || (a.ID < b.ID ? -1 : 1));
  const refusals = oldestFirst.filter(({ Refusal }) => Refusal !== undefined);
  const firstToGo = new Set(refusals.slice(0, -MAX_AUDIT_REFUSALS));
  const others = oldestFirst.filter((entry) => !firstToGo.has(entry));
  return [...firstToGo, ...others].slice(0, excess);
}
