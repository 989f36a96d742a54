/**
 * A client certificate without an account has all rights. So the cluster remembers the name of a
 * removed limited account, and treats it as a disabled account until somebody adds it again.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { FoundPerson } from "@/src/model/access/person.ts";
import { clusterOf, type View } from "@/src/model/view.ts";

/** The cluster must fit into an entry of the log. */
const MAX_BARRED = 1_000;

/** @throws FleetError conflict if the list is full */
export function setBarred(tx: Transaction, name: string, isBarred: boolean): void {
  const cluster = clusterOf(tx);
  const key = name.toLowerCase();
  const names = cluster?.BarredNames ?? [];
  if (!cluster || names.includes(key) === isBarred) return;
  if (isBarred && names.length >= MAX_BARRED) {
    throw new FleetError(
      "conflict",
      `the cluster remembers ${MAX_BARRED} removed accounts already: use fleet user set --disabled`,
    );
  }
  const BarredNames = isBarred ? [...names, key] : names.filter((other) => other !== key);
  tx.update("cluster", { ...cluster, BarredNames });
}

/** Whether any certificate has less than all rights. */
export const hasAccounts = (view: View): boolean =>
  view.count("user") > 0 || (clusterOf(view)?.BarredNames?.length ?? 0) > 0;

export function barredPerson(view: View, name: string): FoundPerson | undefined {
  if (!clusterOf(view)?.BarredNames?.includes(name.toLowerCase())) return undefined;
  return { person: { id: "", name, role: "viewer", stacks: [], hideOthers: true }, disabled: true };
}
