/** Finds the account behind a certificate or a token. */
import type { Migration } from "@/src/core/control/migrations.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { type FoundPerson, nobody, type Proof } from "@/src/model/access/person.ts";
import type { Cluster } from "@/src/model/cluster/cluster.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { dayOf, isCurrent, personOf, type User } from "../model/user.ts";

/**
 * The account of a client. Returns undefined for an unknown or expired token, and for every
 * certificate until the cluster's first account.
 */
export function findPerson(view: View, proof: Proof, nowMs: number): FoundPerson | undefined {
  return "name" in proof ? byCertificate(view, proof.name) : byToken(view, proof.token, nowMs);
}

function byCertificate(view: View, name: string): FoundPerson | undefined {
  const user = view.byName("user", name);
  if (user) return found(user);
  if (!hasHadAccounts(view)) return undefined;
  return { person: nobody(name), disabled: true, isMissing: true };
}

function byToken(view: View, hash: string, nowMs: number): FoundPerson | undefined {
  for (const user of view.all("user")) {
    const token = user.Tokens.find(({ Hash }) => Hash === hash);
    if (!token) continue;
    if (!isCurrent(token, nowMs)) return undefined;
    return {
      ...found(user),
      token: token.Name,
      ...(token.UsedOn === dayOf(nowMs) ? {} : { unrecorded: token.ID }),
    };
  }
  return undefined;
}

const found = (user: User): FoundPerson => ({
  person: personOf(user),
  disabled: user.Spec.Disabled === true,
});

/** Whether a certificate needs an account. Requests also arrive before the store is migrated. */
export function hasHadAccounts(view: View): boolean {
  const cluster = clusterOf(view);
  return view.count("user") > 0 || cluster?.HadAccounts === true ||
    cluster?.BarredNames !== undefined;
}

/** Makes {@link hasHadAccounts} true for good. */
export function rememberAccounts(tx: Transaction): void {
  const cluster = clusterOf(tx);
  if (!cluster || cluster.HadAccounts) return;
  const { BarredNames: _, ...rest } = cluster;
  tx.update("cluster", { ...rest, HadAccounts: true });
}

/** Before format 8, most removed accounts left a trace only in the audit log. */
export const removedAccountsMigration: Migration = {
  to: 8,
  table: "cluster",
  convert(tx: Transaction, cluster: Cluster): void {
    const isInLog = [...tx.all("audit")]
      .some(({ Action, Refusal }) => Action === "user.remove" && Refusal === undefined);
    if (isInLog || cluster.BarredNames) rememberAccounts(tx);
  },
};
