/**
 * Reads and checks the labels that make a service run on a schedule: fleet's own, or those of the
 * program swarm-cronjob.
 */
import { NS_PER_MS, parseDuration } from "../../base/duration.ts";
import { bad, unlessRefused } from "../../base/errors.ts";
import { type CronRule, cronRule } from "./cron_rule.ts";
import { CRONJOB, isCronjob, isTrue, SCHEDULE_LABEL } from "./schedule_labels.ts";
import { isJobMode, modeOf } from "./service.ts";
import type { ServiceSpec } from "./service_spec.ts";
import { ownLabel } from "../labels/own_labels.ts";

/**
 * The service labels that configure a schedule. Labels are used because every Docker client and
 * compose file can set them, and a client that does not know these labels keeps them when it
 * updates the service.
 */
export const ZONE_LABEL = "fleet.schedule.zone";
export const OVERLAP_LABEL = "fleet.schedule.overlap";
export const LATE_LABEL = "fleet.schedule.late";
export const KEEP_LABEL = "fleet.schedule.keep";
export const SCHEDULE_LABELS = [SCHEDULE_LABEL, ZONE_LABEL, OVERLAP_LABEL, LATE_LABEL, KEEP_LABEL];

/** What to do if a run is due while the previous run is still in progress. */
const OVERLAPS = ["skip", "replace", "both"] as const;
export type Overlap = typeof OVERLAPS[number];

const DEFAULT_LATE_MS = 3_600_000;
export const DEFAULT_KEEP = 5;
/**
 * Upper limit for `Schedule.keep`. The run history is stored in the service object, so every change
 * to the service writes the whole history again.
 */
const MAX_KEEP = 50;

export interface Schedule {
  readonly rule: CronRule;
  readonly expression: string;
  readonly zone: string;
  /**
   * The cron expression and the time zone as one string. When this string changes, the orchestrator
   * treats the schedule as new.
   */
  readonly text: string;
  readonly overlap: Overlap;
  /** How long after its due time a run may still start. */
  readonly lateMs: number;
  /**
   * How many started runs are kept in the history. For a job, the tasks and logs of these runs are
   * kept too.
   */
  readonly keep: number;
  /** Set by swarm-cronjob's labels: the number of replicas that a run starts. */
  readonly cronjobReplicas?: number;
}

/**
 * The schedule of a service, or undefined if it has none.
 * @throws FleetError invalid
 */
export function scheduleOf(spec: ServiceSpec): Schedule | undefined {
  const labels = spec.Labels ?? {};
  const own = ownLabel(labels, SCHEDULE_LABEL);
  if (own === undefined) {
    refuseSettingsWithoutSchedule(labels);
    return isCronjob(spec) ? cronjobSchedule(labels) : undefined;
  }
  const overlap = ownLabel(labels, OVERLAP_LABEL) ?? "skip";
  const known = OVERLAPS.find((word) => word === overlap);
  if (!known) bad(`${OVERLAP_LABEL}: "${overlap}" is not one of ${OVERLAPS.join(", ")}`);
  if (known === "both" && !isJobMode(modeOf(spec))) {
    bad(`${OVERLAP_LABEL}: only runs of a job can overlap; use skip or replace`);
  }
  return {
    ...readRule(own, ownLabel(labels, ZONE_LABEL)),
    overlap: known,
    lateMs: lateMsOf(ownLabel(labels, LATE_LABEL)),
    keep: countIn(labels, KEEP_LABEL, DEFAULT_KEEP, MAX_KEEP),
  };
}

/**
 * Like {@link scheduleOf}, but returns undefined instead of throwing if the schedule is invalid.
 * Use this for services that are already stored.
 */
export function workingSchedule(spec: ServiceSpec): Schedule | undefined {
  return unlessRefused(() => scheduleOf(spec));
}

/** Whether a service runs the program swarm-cronjob, judging by the service's image name. */
export const isSwarmCronjob = ({ TaskTemplate }: ServiceSpec): boolean =>
  /(^|\/)swarm-cronjob([:@]|$)/.test(TaskTemplate?.ContainerSpec?.Image ?? "");

/**
 * Without fleet's schedule label, its settings have no effect. swarm-cronjob's can use the zone.
 */
function refuseSettingsWithoutSchedule(labels: Readonly<Record<string, string>>): void {
  const hasCronjobLabel = labels[`${CRONJOB}.enable`] !== undefined;
  const allowed = hasCronjobLabel ? [ZONE_LABEL] : [];
  const unused = SCHEDULE_LABELS.find((label) =>
    ownLabel(labels, label) !== undefined && !allowed.includes(label)
  );
  if (unused !== undefined) bad(`label ${unused} needs ${SCHEDULE_LABEL}, as in "0 3 * * *"`);
}

function cronjobSchedule(labels: Readonly<Record<string, string>>): Schedule {
  const text = labels[`${CRONJOB}.schedule`];
  if (!text) bad(`label ${CRONJOB}.enable needs ${CRONJOB}.schedule`);
  return {
    ...readRule(text, ownLabel(labels, ZONE_LABEL)),
    overlap: isTrue(labels, `${CRONJOB}.skip-running`) ? "skip" : "replace",
    lateMs: DEFAULT_LATE_MS,
    keep: DEFAULT_KEEP,
    cronjobReplicas: countIn(labels, `${CRONJOB}.replicas`, 1, Infinity),
  };
}

/**
 * Parses a schedule. As in swarm-cronjob, the time zone can precede the expression:
 * `TZ=Asia/Tokyo 0 5 * * *`.
 */
function readRule(
  given: string,
  zone: string | undefined,
): Pick<Schedule, "rule" | "expression" | "zone" | "text"> {
  const [, prefix, rest = given] = /^\s*(?:CRON_)?TZ=(\S+)\s+(.*)$/.exec(given) ?? [];
  if (prefix !== undefined && zone !== undefined) {
    bad(`schedule "${given}": give the time zone once, in front or in ${ZONE_LABEL}`);
  }
  const used = prefix ?? zone ?? "UTC";
  const expression = rest.trim();
  return {
    rule: cronRule(expression, used),
    expression,
    zone: used,
    text: `${expression} ${used}`,
  };
}

function lateMsOf(text: string | undefined): number {
  if (text === undefined) return DEFAULT_LATE_MS;
  const ms = parseDuration(text) / NS_PER_MS;
  if (ms < 0) bad(`${LATE_LABEL}: cannot be negative`);
  return ms;
}

/** Reads a label with a number from 1 to `most`. @throws FleetError invalid */
function countIn(
  labels: Readonly<Record<string, string>>,
  label: string,
  otherwise: number,
  most: number,
): number {
  const text = ownLabel(labels, label);
  if (text === undefined) return otherwise;
  const number = /^\d+$/.test(text) ? Number(text) : NaN;
  if (number >= 1 && number <= most) return number;
  bad(`${label}: "${text}" is not a number from 1${most === Infinity ? "" : ` to ${most}`}`);
}
