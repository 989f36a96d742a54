/** Starts and follows the restore of a whole stack. */
import type {
  StackRestoreAnswer,
  StackResult,
} from "@/src/features/backups/records/model/stack_backup.ts";
import { unrestoredText } from "@/src/features/backups/records/model/unrestored.ts";
import { stackJob } from "../jobs/data_jobs.ts";
import type { Restores } from "../jobs/follow.ts";
import { bytesText, timeText } from "../render/text.ts";
import type { VerbContext } from "../verb.ts";
import { stackPath } from "./follow_data.ts";
import type { Deployment } from "@/src/features/stacks/records/model/stack.ts";
import { followDeployment } from "./follow.ts";

export const addStackRestore = (context: VerbContext, jobs: Restores, stack: string, id: string) =>
  jobs.add(stackJob(context, stack, id, "restore"), `${stackPath(stack)}/cancel-job`);

/** Starts the restore, and waits for its end. */
export async function startStackRestore(
  context: VerbContext,
  jobs: Restores,
  stack: string,
  body: object,
  route: "restore" | "undo-restore" = "restore",
): Promise<StackResult> {
  const { ID } = await context.client.post<StackRestoreAnswer>(`${stackPath(stack)}/${route}`, {
    body,
    signal: jobs.signal,
  });
  return await addStackRestore(context, jobs, stack, ID!)();
}

/** @param time the time of the restored data */
export function restoredText(stack: string, time: string, result: StackResult): string {
  const { Bytes = 0, StackVersion } = result;
  const version = StackVersion ? ` as version ${StackVersion}` : "";
  return `Restored ${stack}${version}: ${bytesText(Bytes)}, as of ${timeText(time)}`;
}

/**
 * Prints a restore's result, and waits for the services. Returns the exit code.
 * @param time the time of the restored data
 */
export async function reportRestore(
  context: VerbContext,
  stack: string,
  time: string,
  result: StackResult,
): Promise<number> {
  const { client, print } = context;
  const { StackVersion, Note = "fleet volume ls shows the data that was set aside", ProjectNote } =
    result;
  print(`${restoredText(stack, time, result)}; ${Note}`);
  if (ProjectNote) print(`${stack}: ${ProjectNote}`);
  const path = `${stackPath(stack)}/deployments/${StackVersion}`;
  const code = StackVersion
    ? await followDeployment(context, await client.get<Deployment>(path), {})
    : 0;
  if (!result.Unrestored) return code;
  context.warn(`error: ${unrestoredText(result.Unrestored)}`);
  return code || 1;
}
