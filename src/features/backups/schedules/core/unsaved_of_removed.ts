/**
 * Remembers the data of a removed service that no backup can save, such as a network share. Only the
 * service's spec names that data, and a backup after `fleet down` must still count it as missing.
 */
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Uncovered } from "@/src/model/data/uncovered.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import { versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import type { Location } from "@/src/features/volumes/inventory/core/cover.ts";
import { stackOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { putStackBackups } from "../../records/core/stack_records.ts";
import { lackedByBackup } from "./lacked_data.ts";

/** The stack's record must fit in one entry of the Raft log. */
const MAX_UNSAVED = 200;

/** Runs before each removal of a service. */
export function noteUnsavedData(tx: Transaction, { Spec, OneOff }: Service): void {
  const stack = stackOf({ Spec });
  if (stack === "" || OneOff) return;
  const before = tx.get("backup", stack)?.Unsaved ?? [];
  const own = lackedByBackup(tx, [Spec], []).map((data) => ({ ...data, Service: Spec.Name! }));
  const others = before.filter(({ Service }) => Service !== Spec.Name);
  if (own.length === 0 && others.length === before.length) return;
  putStackBackups(tx, stack, { Unsaved: [...own, ...others].slice(0, MAX_UNSAVED) });
}

/** What the `saved` parts lack of the services that are in the stack's version, but are down. */
export function unsavedOfRemoved(
  view: View,
  stack: string,
  saved: readonly Location[],
): Uncovered[] {
  const noted = view.get("backup", stack)?.Unsaved ?? [];
  if (noted.length === 0) return [];
  const { Parts, Skipped = [] } = versionInUse(view, stack) ?? {};
  const inVersion = [...Parts?.Services.map(({ Name }) => Name) ?? [], ...Skipped];
  return noted
    .filter(({ Service }) => inVersion.includes(Service) && !view.byName("service", Service))
    .filter(({ Name }) => !saved.some((part) => liesIn(view, Name, part.Name, part.NodeID)))
    .map(({ Name, Reason }) => ({ Name, Reason }));
}
