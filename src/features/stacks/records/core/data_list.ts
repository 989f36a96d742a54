/**
 * Writes a stack's stored object, and keeps its lists up to date: its data (`data_entries.ts`), the
 * volumes of its one-offs, and its subnets.
 */
import { keptVolumes, mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Stack } from "../model/stack.ts";
import { rulesOfStack, servicesOf, stackOf } from "./stack_services.ts";
import { MAX_ENTRIES, newestForEachMount, volumeEntries } from "./data_entries.ts";
import { commonMounts, isFolder } from "@/src/model/data/task_data.ts";
import { isDeclaredBy } from "@/src/model/data/declared_volumes.ts";
import { type KeptSubnet, keptSubnetOf } from "@/src/model/networks/kept_subnets.ts";
import type { View } from "@/src/model/view.ts";

/** The most networks of one stack that keep their subnets while it is down. */
const MAX_KEPT = 100;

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

type OneOffVolume = NonNullable<Stack["OneOffVolumes"]>[number];

/**
 * The stack's own named volumes that `spec` mounts. Each name comes with whether the volume is
 * bound to a folder of the host.
 */
export function declaredVolumes(spec: ServiceSpec, stack: string): (readonly [string, boolean])[] {
  return mountsOf(spec).filter((mount) => isDeclaredBy(stack, mount)).map((mount) => {
    // `commonMounts` names a volume that is bound to a folder by the path of that folder.
    const [data] = commonMounts({ ContainerSpec: { Mounts: [mount] } });
    return [mount.Source!, isFolder(data?.name ?? "")];
  });
}

/** The recorded volumes of one-offs that none of `specs` mounts. */
function oneOffVolumesBeside(
  { OneOffVolumes = [] }: Stack,
  specs: readonly ServiceSpec[],
): OneOffVolume[] {
  const mounted = new Set(specs.flatMap(mountsOf).map(({ Source }) => Source));
  return OneOffVolumes.filter(({ Name }) => !mounted.has(Name));
}

/**
 * The subnets that a stack's networks have kept from Docker Compose, by network name. The stack's
 * record has them too, so that they outlive `fleet down`. A network that exists overrides it.
 */
export function keptSubnets(view: View, stack: string): Record<string, KeptSubnet> {
  const ofPresentNetworks = [...view.all("network")]
    .filter((network) => stackOf(network) === stack)
    .flatMap(({ Spec }) => {
      const kept = keptSubnetOf(Spec);
      return kept ? [[Spec.Name ?? "", kept] as const] : [];
    })
    .sort(([nameA], [nameB]) => nameA < nameB ? -1 : 1);
  const ofRemovedNetworks = Object.entries(view.get("stack", stack)?.Subnets ?? {})
    .filter(([name]) => !view.byName("network", name));
  const entries = [...ofPresentNetworks, ...ofRemovedNetworks].slice(0, MAX_KEPT);
  return Object.fromEntries(entries);
}
