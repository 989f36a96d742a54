/** Stop, start and restart of all services of a stack. */
import type { ServiceRow } from "../src/api/ui/rows.ts";
import type { ReplicaCount } from "../src/model/service_status.ts";

export const UPKEEP = { start: "Start", restart: "Restart", stop: "Stop" } as const;
export type Upkeep = keyof typeof UPKEEP;

/** Why the action leaves this service alone; undefined if it applies. */
export function whySpared(
  action: Upkeep,
  { mode, stopped, scheduled }: Pick<ServiceRow, "mode" | "stopped" | "scheduled">,
  { wanted, finished, stopped: atEngine }: ReplicaCount,
): string | undefined {
  if (action === "start") return stopped || atEngine ? undefined : "is not stopped";
  if (stopped) return "stays stopped";
  if (scheduled && (action === "restart" || mode.endsWith("job"))) return "keeps its schedule";
  if (mode.endsWith("job")) return "is a job, and stays as it is";
  // A start or a restart would repeat its work, such as a migration.
  if (!scheduled && finished > 0 && finished >= wanted) return "has finished, and stays as it is";
  return action === "restart" && wanted === 0 ? "has no replicas" : undefined;
}
