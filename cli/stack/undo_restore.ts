/** `fleet volume restore NAME@TIME` for data that the restore of a whole stack has set aside. */
import type {
  RestoreToUndo,
  UndoAnswer,
} from "@/src/features/backups/records/model/former_state.ts";
import { confirm } from "../confirm.ts";
import { followRestores } from "../jobs/follow.ts";
import { timeText } from "../render/text.ts";
import type { VerbContext } from "../verb.ts";
import { overwriteConsent } from "../volume/overwrite.ts";
import { showPlan, stackPath } from "./follow_data.ts";
import { reportRestore, startStackRestore } from "./restore_job.ts";

interface Flags {
  readonly dryRun?: boolean | undefined;
  readonly overwrite?: boolean | undefined;
  readonly yes?: boolean | undefined;
}

/** Brings back all the stack's data of that time, with its version. Returns the exit code. */
export async function undoRestore(
  context: VerbContext,
  { Stack: stack, Time }: RestoreToUndo,
  flags: Flags,
): Promise<number> {
  const { client, env, print } = context;
  const plan = await client.post<UndoAnswer>(`${stackPath(stack)}/undo-restore`, {
    body: { Time, DryRun: true },
  });
  const version = plan.Version ? `, version ${plan.Version}` : "";
  print(`${stack} as it was before the restore of ${timeText(Time)}${version}`);
  showPlan(context, plan);
  const consent = await overwriteConsent(context, plan, flags);
  if (flags.dryRun) return 0;
  await confirm(env, `Replace the data and the services of ${stack}?`, flags.yes);
  const result = await followRestores(
    context,
    (jobs) => startStackRestore(context, jobs, stack, { Time, ...consent }, "undo-restore"),
  );
  return await reportRestore(context, stack, Time, result);
}
