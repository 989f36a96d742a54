/** Stop, start and restart of all services of a stack. */
import type { ServiceCount, ServiceRow } from "@/src/api/ui/rows.ts";

export const UPKEEP = { start: "Start", restart: "Restart", stop: "Stop" } as const;
export type Upkeep = keyof typeof UPKEEP;

/**
 * Why the action leaves this service alone; undefined if it applies.
 * @param repeats whether a start also runs a service again that has finished with 0
 */
export function whySpared(
  action: Upkeep,
  { mode, stopped, scheduled }: Pick<ServiceRow, "mode" | "stopped" | "scheduled">,
  { wanted, finished, stopped: atEngine, running, readiness }: ServiceCount,
  repeats = false,
): string | undefined {
  if (action === "start") {
    if (stopped || atEngine) return undefined;
    if (scheduled || mode.endsWith("job") || running > 0) return "is not stopped";
    if (readiness === "finished") return repeats ? undefined : "has finished, and stays as it is";
    return readiness === "failed" || readiness === "blocked" ? undefined : "is not stopped";
  }
  if (stopped) return "stays stopped";
  if (scheduled) return action === "restart" ? "keeps its schedule" : undefined;
  if (mode.endsWith("job")) return "is a job, and stays as it is";
  // A start or a restart would repeat its work, such as a migration.
  if (finished > 0 && finished >= wanted) return "has finished, and stays as it is";
  return action === "restart" && wanted === 0 ? "has no replicas" : undefined;
}

/** An app's Start repeats no migration, unless the app has only finished services. */
export const haveAllFinished = (counts: readonly ServiceCount[]): boolean =>
  counts.every(({ readiness }) => readiness === "finished");
