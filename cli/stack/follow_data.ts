/** Prints the plans and follows the jobs of `fleet stack backup`, `restore` and `move`. */
import { FleetError } from "../../src/base/errors.ts";
import { segment } from "../../src/client/query.ts";
import type {
  StackDataPlan,
  StackDataStatus,
  StackResult,
} from "../../src/features/volumes/model/stack_backup.ts";
import type { VerbContext } from "../verb.ts";

const LOOK_MS = 300;
const LINES = {
  backup: {
    wait: "waits for other backups",
    run: "backing up",
    stop: "backing up, some tasks are stopped",
    start: "backing up",
  },
  restore: {
    wait: "waits for other restores",
    run: "fetching the data",
    stop: "its services are removed, replacing the data",
    start: "creating its services",
  },
} as const;

export const stackPath = (stack: string): string => `/fleet/stacks/${segment(stack)}`;

export const dataStatus = ({ client }: VerbContext, stack: string): Promise<StackDataStatus> =>
  client.get(`${stackPath(stack)}/data`);

/** @throws FleetError conflict if the plan has problems */
export function showPlan({ print, warn }: VerbContext, plan: StackDataPlan): void {
  if (plan.Problems.length === 0) { for (const line of plan.Lines) print(line); }
  for (const warning of plan.Warnings) warn(`warning: ${warning}`);
  if (plan.Problems.length > 0) throw new FleetError("conflict", plan.Problems.join("\n"));
}

/** @throws FleetError unavailable if the job failed or is stuck, or if its result is unknown */
export async function followStackJob(
  context: VerbContext,
  stack: string,
  id: string,
  kind: keyof typeof LINES,
): Promise<StackResult> {
  let shown = "";
  for (;;) {
    const { Job, LastBackup, LastRestore } = await dataStatus(context, stack);
    if (Job?.ID !== id) {
      const result = kind === "backup" ? LastBackup : LastRestore;
      if (result?.ID !== id) {
        throw new FleetError("unavailable", `the end of this ${kind} of ${stack} is not known`);
      }
      if (result.Problem === undefined) return result;
      throw new FleetError("unavailable", `the ${kind} of ${stack} failed: ${result.Problem}`);
    }
    if (Job.Problem !== undefined) {
      throw new FleetError(
        "unavailable",
        `the restore of ${stack} is stuck, so its services stay removed while fleet keeps trying: ${Job.Problem}`,
      );
    }
    const line = `${stack}: ${LINES[kind][Job.Phase]}`;
    if (line !== shown) context.warn(line);
    shown = line;
    await context.env.sleep(LOOK_MS);
  }
}
