/** Writes a stack's stored object, and keeps its list of data (`data_entries.ts`) up to date. */
import { keptVolumes } from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { keptSubnets } from "./kept_subnets.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Stack } from "../model/stack.ts";
import { rulesOfStack, servicesOf } from "./stack_services.ts";
import { MAX_ENTRIES, newestForEachMount, volumeEntries } from "./data_entries.ts";
import { declaredVolumes, oneOffVolumesBeside } from "./named_volumes.ts";

/**
 * Records a one-off's volumes in the stack's object. No stored version of the stack names them, and
 * `down --volumes` must find them.
 */
export function noteOneOffVolumes(tx: Transaction, name: string, spec: ServiceSpec): void {
  const stack = tx.get("stack", name)!;
  const isBoundByName = new Map(declaredVolumes(spec, name));
  const mounted = [...isBoundByName].map(([Name, IsBound]) => ({ Name, IsBound }));
  const OneOffVolumes = [...mounted, ...oneOffVolumesBeside(stack, [spec])].slice(0, MAX_ENTRIES);
  tx.update("stack", { ...stack, OneOffVolumes });
  storeStack(tx, name);
}

/**
 * Creates or updates a stack's object, and notes the volumes of its services. An entry leaves the
 * list only for a newer one about the same mount, because a rollback can need it again. The given
 * `Data` is added to the list, while the other fields replace the stored ones.
 */
export function storeStack(
  tx: Transaction,
  name: string,
  { Data: added = [], ...change }: Partial<Pick<Stack, "Data" | "Current" | "Home" | "Chosen">> =
    {},
): void {
  const before = tx.get("stack", name);
  const specs = servicesOf(tx, name).map(({ Spec }) => Spec);
  const running = specs.flatMap((spec) => volumeEntries(spec.Name ?? "", keptVolumes(spec)));
  const Data = newestForEachMount([...running, ...added, ...before?.Data ?? []]);
  // The subnets that the stack's networks have kept from a takeover from Docker Compose. An empty
  // record is written only to replace an earlier one.
  const Subnets = keptSubnets(tx, name);
  const needsSubnets = before?.Subnets !== undefined || Object.keys(Subnets).length > 0;
  const fields = {
    Rules: rulesOfStack(tx, name),
    Data,
    ...(needsSubnets && { Subnets }),
    ...change,
  };
  if (!before) {
    tx.create("stack", { ID: name, ...fields });
    return;
  }
  // Once a service mounts a one-off's volume, the stack's versions name it.
  const oneOffs = before.OneOffVolumes && { OneOffVolumes: oneOffVolumesBeside(before, specs) };
  tx.update("stack", { ...before, ...fields, ...oneOffs });
}
