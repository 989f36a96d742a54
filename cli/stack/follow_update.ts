/** Prints the steps and the result of a safe update. */
import { printableLine } from "../../src/base/printable.ts";
import { stackPath } from "../../src/features/stacks/client/deployments.ts";
import { followUpdate } from "../../src/features/stacks/client/safe_update.ts";
import type { Deployment } from "../../src/features/stacks/model/stack.ts";
import { KEPT_DAYS, resultText, stepText } from "../../src/features/updates/model/update.ts";
import type { UpdateResult, UpdateStatus } from "../../src/features/updates/model/update.ts";
import { EXIT } from "../exit_codes.ts";
import type { VerbContext } from "../verb.ts";
import { followDeployment } from "./follow.ts";

export const SAFE = [
  "--safe",
  "Make a checkpoint of the data first, and go back to it if the new version fails (default the stack's setting)",
] as const;

/** Returns the exit code. */
export async function showUpdate(
  context: VerbContext,
  stack: string,
  id: string,
  { quiet, detach }: {
    readonly quiet?: boolean | undefined;
    readonly detach?: boolean | undefined;
  },
): Promise<number> {
  const { client, env, warn } = context;
  const print = quiet ? () => {} : context.print;
  const inBackground = () => {
    print(`The update continues in the background: fleet stack update --status ${stack}`);
    return EXIT.ok;
  };
  if (detach) return inBackground();
  let said = "";
  const show = (job: NonNullable<UpdateStatus["Job"]>) => {
    const text = job.Problem ? `The way back waits: ${job.Problem}` : stepText(job);
    if (text !== said) (job.Problem ? warn : print)(printableLine(said = text));
  };
  const interrupt = new AbortController();
  const stopListening = env.onInterrupt(() => interrupt.abort());
  let result: UpdateResult;
  try {
    result = await followUpdate(stack, id, { client, env, show, signal: interrupt.signal });
  } catch (error) {
    if (interrupt.signal.aborted) return inBackground();
    throw error;
  } finally {
    stopListening();
  }
  const { Outcome, Failure, HadData, StackVersion } = result;
  const isGood = Outcome === "updated" || Outcome === "rolled-back";
  (isGood ? print : warn)(printableLine(`${stack}: ${resultText(result)}`));
  if (Failure?.Log) warn(printableLine(`    | ${Failure.Log}`));
  if (Outcome === "updated" && HadData) {
    print(
      `For ${KEPT_DAYS} days, this brings back the version and data before: fleet stack rollback --data ${stack}`,
    );
  }
  if (Outcome === "undone" && HadData) {
    warn("The failed version's data is set aside: see fleet volume ls");
  }
  if (Outcome !== "undone" && Outcome !== "rolled-back") {
    return isGood ? EXIT.ok : EXIT.notConverged;
  }
  const path = `${stackPath(stack)}/deployments/${StackVersion}`;
  const back = await client.get<Deployment>(path).catch(() => undefined);
  const code = back ? await followDeployment(context, back, { quiet: true }) : EXIT.ok;
  return isGood ? code : EXIT.notConverged;
}
