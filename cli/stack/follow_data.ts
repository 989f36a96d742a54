/** Prints the plans of `fleet stack backup`, `restore` and `move`. */
import { FleetError } from "@/src/base/errors.ts";
import { segment } from "@/src/client/query.ts";
import type { StackDataStatus } from "@/src/features/backups/records/model/stack_backup.ts";
import type { VerbContext } from "../verb.ts";
import type { StackDataPlan } from "@/src/features/volumes/jobs/stack_data.model.ts";

export const stackPath = (stack: string): string => `/fleet/stacks/${segment(stack)}`;

export const dataStatus = ({ client }: VerbContext, stack: string): Promise<StackDataStatus> =>
  client.get(`${stackPath(stack)}/data`);

/** @throws FleetError conflict if the plan has problems */
export function showPlan({ print, warn }: VerbContext, plan: StackDataPlan): void {
  if (plan.Problems.length === 0) { for (const line of plan.Lines) print(line); }
  for (const warning of plan.Warnings) warn(`warning: ${warning}`);
  if (plan.Problems.length > 0) throw new FleetError("conflict", plan.Problems.join("\n"));
}
