/** The stack's list of data: which volume or folder each mount means. */
import { rulesOfServices } from "../../../core/stack/rules.ts";
import { mountsOf, pathOf, unnamedVolumes } from "../../../core/stack/unnamed_volumes.ts";
import type { VolumesByPath } from "../../../core/stack/unnamed_volumes.ts";
import type { Transaction } from "../../../core/store/transaction.ts";
import type { Service } from "../../../model/service.ts";
import type { ServiceSpec } from "../../../model/service_spec.ts";
import type { View } from "../../../model/view.ts";
import type { Stack, StackData } from "../model/stack.ts";
import { stackOf } from "./old_versions.ts";

const MAX_ENTRIES = 1_000;
const MAX_EARLIER = 20;

export const withOneOffs = (view: View, stack: string): Service[] =>
  [...view.all("service")].filter((service) => stackOf(service) === stack);

export const servicesOf = (view: View, stack: string): Service[] =>
  withOneOffs(view, stack).filter(({ OneOff }) => !OneOff);

export const isFolderEntry = ({ Source }: StackData): boolean => Source.startsWith("/");

/** The volumes that the stack has chosen for a service. The first entry for a path counts. */
export const listedVolumes = (data: readonly StackData[], service: string): VolumesByPath =>
  Object.fromEntries(
    data.filter((one) => one.Service === service && !isFolderEntry(one))
      .map(({ Target, Source }) => [Target, Source]).reverse(),
  );

export const volumeEntries = (Service: string, volumes: VolumesByPath): StackData[] =>
  Object.entries(volumes).map(([Target, Source]) => ({ Service, Target, Source }));

/** The rules of a stack's running services, or else of its last deployment. */
export function rulesOfStack(view: View, stack: string): Stack["Rules"] {
  const specs = servicesOf(view, stack).map(({ Spec }) => Spec);
  return specs.length > 0 ? rulesOfServices(specs) : view.get("stack", stack)?.Rules ?? "swarm";
}

/**
 * Creates or updates a stack's object, and notes the volumes of its services. An entry leaves the
 * list only for a newer one about the same mount, because a rollback can need it again.
 */
export function storeStack(
  tx: Transaction,
  name: string,
  { Data: added = [], ...change }: Partial<Pick<Stack, "Data" | "Current">> = {},
): void {
  const before = tx.get("stack", name);
  const running = servicesOf(tx, name)
    .flatMap(({ Spec }) => volumeEntries(Spec.Name ?? "", unnamedVolumes(Spec)));
  const mounts = Map.groupBy(
    [...running, ...added, ...before?.Data ?? []],
    (one) => JSON.stringify([one.Service, one.Target, one.Path, isFolderEntry(one)]),
  );
  const Data = [...mounts.values()].slice(0, MAX_ENTRIES).map((same): StackData => {
    const { Earlier: _, ...newest } = same[0]!;
    const all = new Set(same.flatMap(({ Source, Earlier = [] }) => [Source, ...Earlier]));
    const Earlier = newest.Path === undefined ? [] : [...all].slice(1, MAX_EARLIER + 1);
    return Earlier.length > 0 ? { ...newest, Earlier } : newest;
  });
  const fields = { Rules: rulesOfStack(tx, name), Data, ...change };
  if (before) tx.update("stack", { ...before, ...fields });
  else tx.create("stack", { ID: name, ...fields });
}

/** The folder that the stack has now, for each folder of the past that `spec` mounts. */
export function movedFolders(spec: ServiceSpec, data: readonly StackData[]): Map<string, string> {
  return new Map(
    mountsOf(spec).flatMap((mount) => {
      const own = data.filter(({ Service, Target }) =>
        Service === spec.Name && Target === pathOf(mount)
      );
      if (own.some(({ Source, Path }) => Path && Source === mount.Source)) return [];
      const now = own.find(({ Earlier }) => Earlier?.includes(mount.Source ?? ""));
      return now ? [[mount.Source!, now.Source] as const] : [];
    }),
  );
}
