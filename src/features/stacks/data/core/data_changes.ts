/** Warns that a deployment takes data away from a running service. */
import type { ServicePlan, StackPlan } from "@/src/core/stack/plan/plan.ts";
import {
  mountedPaths,
  mountsOf,
  pathOf,
  unnamedVolumes,
} from "@/src/core/stack/convert/unnamed_volumes.ts";
import { dataTitle, isDataName, isFolder } from "@/src/model/data/task_data.ts";

/** @param plan its `gone` has only the services that the deployment removes */
export function dataChanges(plan: StackPlan, isRollback: boolean): string[] {
  return [
    ...plan.services.flatMap((service) => changedPaths(service, isRollback)),
    ...leftByRename(plan),
  ];
}

/** One warning for each path at which a running service gets other data. */
function changedPaths({ name, spec, current }: ServicePlan, isRollback: boolean): string[] {
  return mountsOf(current?.Spec ?? {}).flatMap((old) => {
    const source = old.Source ?? "";
    const isData = old.Type === "volume" ? source !== "" : isFolder(source) && isDataName(source);
    if (!isData || old.ReadOnly) return [];
    const path = pathOf(old);
    const next = mountsOf(spec).find((mount) => pathOf(mount) === path);
    if (next?.Source === source) return [];
    // In place of a folder, a person has just written what the path gets, and sees both.
    if (isFolder(source) && next?.Type !== "volume" && !isRollback) return [];
    const stays = `what it had there stays in ${dataTitle(source)}`;
    if (next?.Source) return `service ${name}: ${path} is now ${dataTitle(next.Source)}; ${stays}`;
    // A mount without a source, a tmpfs, a secret or a config can have taken the volume's path.
    const isCovered = mountedPaths(spec).includes(path);
    return isCovered ? `service ${name}: ${path} is now another mount; ${stays}` : [];
  });
}

/** A new service may be a removed one under another name, but does not get its anonymous volumes. */
function leftByRename({ services, gone }: StackPlan): string[] {
  if (services.every(({ current }) => current)) return [];
  return gone.flatMap(({ Spec }) =>
    Object.entries(unnamedVolumes(Spec)).map(([path, volume]) =>
      `service ${Spec.Name} is removed; what it had at ${path} stays in ${dataTitle(volume)}`
    )
  );
}
