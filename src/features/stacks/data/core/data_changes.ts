/** Warns that a deployment takes a volume away from a path of a running service. */
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import { mountedPaths, mountsOf, pathOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";

/** One warning for each path at which a running service gets other data. */
export function dataChanges({ name, spec, current }: ServicePlan): string[] {
  return mountsOf(current?.Spec ?? {}).flatMap((old) => {
    if (old.Type !== "volume" || old.ReadOnly || !old.Source) return [];
    const path = pathOf(old);
    const next = mountsOf(spec).find((mount) => pathOf(mount) === path)?.Source;
    if (next === old.Source) return [];
    const stays = `what it had there stays in ${dataTitle(old.Source)}`;
    if (next) return `service ${name}: ${path} is now ${dataTitle(next)}; ${stays}`;
    // A mount without a source, a tmpfs, a secret or a config can have taken the volume's path.
    const isCovered = mountedPaths(spec).includes(path);
    return isCovered ? `service ${name}: ${path} is now another mount; ${stays}` : [];
  });
}
