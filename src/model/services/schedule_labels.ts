/**
 * Recognises the labels of a scheduled service, without the cron parser that `schedule.ts` needs.
 */
import type { ServiceSpec } from "./service_spec.ts";
import { ownLabel } from "../labels/own_labels.ts";

type Labels = Readonly<Record<string, string>>;

/** The label that makes a service run on a schedule; see `schedule.ts`. */
export const SCHEDULE_LABEL = "fleet.schedule";
/** Prefix of swarm-cronjob's labels, which have the same effect as in that program. */
export const CRONJOB = "swarm.cronjob";

/** Whether the schedule comes from swarm-cronjob's labels rather than from fleet's own label. */
export const isCronjob = ({ Labels = {} }: ServiceSpec): boolean =>
  ownLabel(Labels, SCHEDULE_LABEL) === undefined && isTrue(Labels, `${CRONJOB}.enable`);

export const hasSchedule = (spec: ServiceSpec): boolean =>
  ownLabel(spec.Labels ?? {}, SCHEDULE_LABEL) !== undefined || isCronjob(spec);

export const isTrue = (labels: Labels, label: string): boolean =>
  ["1", "t", "true"].includes((labels[label] ?? "").toLowerCase());
