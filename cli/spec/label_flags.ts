import { FleetError } from "@/src/base/errors.ts";
import {
  COOLDOWN_LABEL,
  CPU_LABEL,
  MAX_LABEL,
  MEMORY_LABEL,
  MIN_LABEL,
  REQUESTS_LABEL,
  SCALING_LABELS,
} from "@/src/model/services/scaling.ts";
import {
  KEEP_LABEL,
  LATE_LABEL,
  OVERLAP_LABEL,
  SCHEDULE_LABELS,
  ZONE_LABEL,
} from "@/src/model/services/schedule.ts";
import { SCHEDULE_LABEL } from "@/src/model/services/schedule_labels.ts";
import { DOMAIN_LABEL, LOGINS_LABEL } from "@/src/model/domains/service_domains.ts";
import type { ServiceFlags } from "./service_flags.ts";
import { ownLabel, withOwnLabel } from "@/src/model/labels/own_labels.ts";

type Labels = Readonly<Record<string, string>>;

/** Flags that are stored as labels of the service, because Docker's spec has no fields for them. */
const LABEL_OF = {
  replicasMin: MIN_LABEL,
  replicasMax: MAX_LABEL,
  targetCpu: CPU_LABEL,
  targetMemory: MEMORY_LABEL,
  targetRequests: REQUESTS_LABEL,
  cooldown: COOLDOWN_LABEL,
  schedule: SCHEDULE_LABEL,
  timeZone: ZONE_LABEL,
  scheduleOverlap: OVERLAP_LABEL,
  scheduleLate: LATE_LABEL,
  scheduleKeep: KEEP_LABEL,
} as const;

/** Repeatable flags that are stored as labels of the service. An empty value removes the label. */
const LIST_LABEL_OF = { domain: DOMAIN_LABEL, domainLogin: LOGINS_LABEL } as const;

/**
 * Returns `labels` updated with the flags that are stored as labels. An empty `--schedule` removes
 * all schedule labels, and an empty `--replicas-max` removes all scaling labels. Removing all
 * domains also removes the label with their logins.
 */
export function withLabelFlags(labels: Labels, flags: ServiceFlags): Labels {
  let next = labels;
  for (const [flag, label] of Object.entries(LABEL_OF)) {
    const value = flags[flag as keyof typeof LABEL_OF];
    if (value !== undefined) next = withOwnLabel(next, label, value || undefined);
  }
  for (const [flag, label] of Object.entries(LIST_LABEL_OF)) {
    const words = flags[flag as keyof typeof LIST_LABEL_OF]?.filter((word) => word !== "");
    if (words) next = withOwnLabel(next, label, words.join(" ") || undefined);
  }
  // A missing label would keep the logins. An empty one removes them.
  if (flags.domainLogin?.every((login) => login === "")) {
    next = withOwnLabel(next, LOGINS_LABEL, "");
  }
  const gone = [
    ...(flags.schedule === "" ? SCHEDULE_LABELS : []),
    ...(flags.replicasMax === "" ? SCALING_LABELS : []),
    ...(ownLabel(next, DOMAIN_LABEL) === undefined ? [LOGINS_LABEL] : []),
  ];
  for (const label of gone) next = withOwnLabel(next, label);
  return next;
}

/** @throws FleetError invalid if the flags name a login, and the new labels have no domain for it */
export function checkLoginHasDomain(
  labels: Labels | undefined,
  { domainLogin = [] }: ServiceFlags,
): void {
  if (ownLabel(labels, DOMAIN_LABEL) !== undefined || !domainLogin.some(Boolean)) return;
  throw new FleetError(
    "invalid",
    `--domain-login protects only the names in ${DOMAIN_LABEL}, and the service has none: add --domain`,
  );
}
