/**
 * The table `protection`. It has a row for each name that a service or the dashboard has had, with
 * the name's logins and allowed addresses. A row outlives its service and its stack.
 */
import { bool, type Infer, list, obj, opt, str } from "../json.ts";
import { metaFields } from "../meta.ts";

const fields = {
  Host: str,
  Path: opt(str),
  /** The name's last holder. `Stack` is empty outside stacks, and both are for the dashboard. */
  Stack: str,
  Service: str,
  /** Set once the holder has other names in place of this one. */
  IsFormer: opt(bool),
  /** As in a `Domain`, but never `everybody`. A row without both says that the name is open. */
  Logins: opt(list(str)),
  Allow: opt(list(str)),
  /** Set while the labels say `allow=everybody`. */
  IsOpened: opt(bool),
};

/** A row without the store's own fields, as a stack's backup has it. */
export const ProtectedName = obj(fields);
export type ProtectedName = Infer<typeof ProtectedName>;

/** A row's id is its `domainName`. */
export const Protection = obj({ ...metaFields, ...fields });
export type Protection = Infer<typeof Protection>;

export type Holder = Pick<Protection, "Stack" | "Service">;
export type Restrictions = Pick<Protection, "Logins" | "Allow">;

export const DASHBOARD_HOLDER: Holder = { Stack: "", Service: "" };

export const isRestricted = ({ Logins, Allow }: Restrictions): boolean => Boolean(Logins ?? Allow);

export const holderKey = ({ Stack, Service }: Holder): string => `of ${Stack} ${Service}`;

/** The keys by which the store finds a row. */
export const protectionKeys = (row: Protection): string[] => [row.Host, holderKey(row)];

export function withoutMeta(row: Protection): ProtectedName {
  const { ID: _id, Version: _version, CreatedAt: _created, UpdatedAt: _updated, ...name } = row;
  return name;
}
