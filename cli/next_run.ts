/** Tells a person who has just saved a schedule in which time zone it counts, and when it is due. */
import { cronRule } from "@/src/model/services/cron_rule.ts";
import { restartPolicyOf } from "@/src/model/services/defaults.ts";
import { scheduleOf } from "@/src/model/services/schedule.ts";
import { isJobMode, modeOf } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { VerbContext } from "./verb.ts";

interface SavedSchedule {
  /** A cron expression. It is absent, empty or "never" if nothing runs. */
  readonly Schedule?: string | undefined;
  readonly Zone?: string | undefined;
}

/**
 * Prints on standard error, because scripts may parse the rest.
 * @param zoneSetting the words before a zone's name that choose it
 */
export function tellNextRun(
  { env, warn }: Pick<VerbContext, "env" | "warn">,
  subject: string,
  { Schedule = "", Zone }: SavedSchedule = {},
  zoneSetting = "--time-zone",
): void {
  if (Schedule === "" || Schedule === "never") return;
  const zone = Zone || "UTC";
  const dueMs = cronRule(Schedule, zone).next(env.now());
  if (dueMs === undefined) return;
  const localZone = env.timeZone();
  warn(`Next ${subject}: ${clockText(dueMs, localZone)} local time (${localZone})`);
  // An interval is the same in all zones.
  if (Schedule.trim().startsWith("@every")) return;
  if (zone !== "UTC") return warn(`The schedule's times are in ${zone}.`);
  const example = /^(Etc\/)?(UTC|GMT|Unknown)$/.test(localZone) ? "Europe/Berlin" : localZone;
  warn(`The schedule's times are in UTC. For another zone, add ${zoneSetting} ${example}`);
}

/** The same for a service with a schedule. */
export function tellNextJob(
  context: Pick<VerbContext, "env" | "warn">,
  spec: ServiceSpec,
  zoneSetting?: string,
): void {
  const saved = scheduleOf(spec);
  if (!saved) return;
  const runsAlways = !isJobMode(modeOf(spec)) && restartPolicyOf(spec).Condition === "any";
  const event = runsAlways ? "restart" : "run";
  const subject = spec.Name ? `${event} of ${spec.Name}` : event;
  tellNextRun(context, subject, { Schedule: saved.expression, Zone: saved.zone }, zoneSetting);
  if (runsAlways) {
    context.warn("It runs all the time. A command that ends needs the mode replicated-job.");
  }
}

/** Such as `2026-11-21 04:00`. */
const clockText = (ms: number, zone: string): string =>
  Temporal.Instant.fromEpochMilliseconds(ms).toZonedDateTimeISO(zone).toPlainDateTime()
    .toString({ smallestUnit: "minute" }).replace("T", " ");
