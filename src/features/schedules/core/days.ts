import type { ControlContext } from "@/src/core/control/context.ts";
import type { Settled } from "@/src/core/control/feature.ts";
import { checkManagersKnow } from "@/src/core/control/manager_versions.ts";
import { ownLabel } from "@/src/model/labels/own_labels.ts";
import { COOLDOWN_LABEL } from "@/src/model/services/scaling.ts";
import { LATE_LABEL } from "@/src/model/services/schedule.ts";
import { CRONJOB, SCHEDULE_LABEL } from "@/src/model/services/schedule_labels.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";

const WITH_DURATIONS = [SCHEDULE_LABEL, `${CRONJOB}.schedule`, LATE_LABEL, COOLDOWN_LABEL];

/**
 * Labels store durations as text. An older leader cannot read days, and would skip the schedule.
 * @throws FleetError unavailable
 */
export function checkDays({ tx }: Pick<ControlContext, "tx">, { Labels }: ServiceSpec): Settled {
  if (WITH_DURATIONS.some((label) => /[\d.]d/.test(ownLabel(Labels, label) ?? ""))) {
    checkManagersKnow(tx, "kernel", "durations in days", 2);
  }
  return { stored: {}, warnings: [] };
}
