/** Finds rows of the table `protection`, sorted by their names. */
import type { View } from "../view.ts";
import { type Holder, holderKey, type Protection } from "./protection.ts";

export const rowsOfHolder = (view: View, holder: Holder): Protection[] =>
  sorted(view.withKey("protection", holderKey(holder)));

export const rowsOfHost = (view: View, host: string): Protection[] =>
  sorted(view.withKey("protection", host));

export const rowsOfStack = (view: View, stack: string): Protection[] =>
  sorted([...view.all("protection")].filter(({ Stack }) => Stack === stack));

const sorted = (rows: Iterable<Protection>): Protection[] =>
  [...rows].sort((a, b) => a.ID < b.ID ? -1 : 1);
