import type { ApiService } from "@/src/client/api_types.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { restartsWith } from "@/src/model/services/dependencies.ts";
import { isJobMode, modeOf } from "@/src/model/services/service.ts";
import { workingSchedule } from "@/src/model/services/schedule.ts";
import { isSameStack } from "@/src/model/services/sharing_group.ts";

/** Adds the `candidates` that depend on `named` with `restart: true`, unless they are stopped. */
export function withDependents(
  named: readonly ApiService[],
  candidates: readonly ApiService[],
): ApiService[] {
  const others = candidates.filter(({ ID, Spec }) =>
    !named.some((one) => one.ID === ID) && !isStopped(Spec) && !isJobMode(modeOf(Spec)) &&
    !workingSchedule(Spec)
  );
  const all = new Set(named);
  for (const { Spec } of all) {
    for (const other of others) {
      if (isSameStack(Spec, other.Spec) && restartsWith(other.Spec).includes(Spec.Name ?? "")) {
        all.add(other);
      }
    }
  }
  return [...all];
}
