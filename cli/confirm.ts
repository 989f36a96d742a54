import { FleetError } from "@/src/base/errors.ts";
import type { CliEnvironment } from "./environment.ts";

/**
 * Asks the user whether to continue, unless `yes` is set. Without a terminal, nobody can answer, so
 * the command is refused.
 * @throws FleetError invalid (no terminal), canceled (the answer is no)
 */
export async function confirm(
  env: CliEnvironment,
  question: string,
  yes: boolean | undefined,
  flag = "--yes",
): Promise<void> {
  if (yes) return;
  if (!env.stdin.isTTY) {
    throw new FleetError(
      "invalid",
      `${question.trim()} Standard input is not a terminal: add ${flag} to confirm`,
    );
  }
  const answer = await env.stdin.readLine({ prompt: `${question} [y/N] ` });
  if (!/^y(es)?$/i.test((answer ?? "").trim())) {
    throw new FleetError("canceled", "nothing was changed");
  }
}

/** Whether a person is there, and wants to be asked. */
export const mayAsk = (
  { stdin, stdout }: CliEnvironment,
  { yes, dryRun }: { readonly yes?: boolean; readonly dryRun?: boolean },
): boolean => stdin.isTTY && stdout.isTTY && !yes && !dryRun;

/**
 * Offers the safer of two ways on a terminal. Enter takes it.
 * @throws FleetError canceled at the end of the input
 */
export async function offer(env: CliEnvironment, question: string): Promise<boolean> {
  const answer = await env.stdin.readLine({ prompt: `${question} [Y/n] ` });
  if (answer === undefined || !/^(y|yes|no?|)$/i.test(answer.trim())) {
    throw new FleetError("canceled", "nothing was changed");
  }
  return !/n/i.test(answer);
}
