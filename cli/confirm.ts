import { FleetError } from "../src/base/errors.ts";
import type { CliEnvironment } from "./environment.ts";

/**
 * Asks the user whether to continue, unless `yes` is set.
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

/**
 * Like {@link confirm}, but skips the prompt if there is no terminal. Use it for verbs that never
 * prompt in Docker's client, so that existing scripts keep working.
 * @throws FleetError canceled
 */
export async function confirmOnTerminal(
  env: CliEnvironment,
  question: string,
  yes: boolean | undefined,
): Promise<void> {
  if (!env.stdin.isTTY || !env.stdout.isTTY) return;
  await confirm(env, question, yes);
}
