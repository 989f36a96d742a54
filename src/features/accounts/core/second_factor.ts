/** The leader spends codes and counts wrong ones, so both hold on all managers and over restarts. */
import { humanDuration } from "@/src/base/duration.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { find } from "@/src/core/control/lookup.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { auditRefusal } from "@/src/core/control/audit.ts";

/** After this many wrong codes in a row, each attempt waits twice as long as the last. */
const MAX_WRONG = 5;
const FIRST_WAIT_MS = 30_000;
const LAST_WAIT_MS = 86_400_000;

export function addFactor(
  { tx }: ControlContext,
  { id, factor, password, keep }: ControlArgs<"user.add-factor">,
): null {
  const user = find(tx, "user", id);
  const { Name } = user.Spec;
  if (user.Factor) throw new FleetError("conflict", `${Name} has a second factor: remove it first`);
  if (user.Password !== password) {
    throw new FleetError("conflict", `the password of ${Name} has just been changed: log in again`);
  }
  const Sessions = user.Sessions.filter(({ ID }) => ID === keep);
  tx.update("user", { ...user, Factor: factor, Sessions });
  return null;
}

export function removeFactor(
  { tx }: ControlContext,
  { id, keep, isReset }: ControlArgs<"user.remove-factor">,
): null {
  const { Factor, WrongCodes: _, ...user } = find(tx, "user", id);
  if (!Factor) throw new FleetError("not-found", `${user.Spec.Name} has no second factor`);
  const Sessions = user.Sessions.filter(({ ID }) => ID === keep);
  tx.update("user", { ...user, Sessions, Tokens: isReset ? [] : user.Tokens });
  return null;
}

/** A wrong code is a result, because an error would undo its count. */
export function spendCode(
  context: ControlContext,
  { id, step, hash }: ControlArgs<"user.check-code">,
): { accepted: boolean } {
  const { tx, nowMs } = context;
  const { WrongCodes, ...user } = find(tx, "user", id);
  const { Factor } = user;
  if (!Factor) return { accepted: false };
  // A recovery code cannot be guessed, so it also works during a wait.
  if (Factor.Recovery.includes(hash)) {
    const Recovery = Factor.Recovery.filter((one) => one !== hash);
    tx.update("user", { ...user, Factor: { ...Factor, Recovery } });
    return { accepted: true };
  }
  const { Count = 0, At } = WrongCodes ?? {};
  const leftMs = timeMs(At) + Math.min(FIRST_WAIT_MS * 2 ** (Count - MAX_WRONG), LAST_WAIT_MS) -
    nowMs;
  if (Count >= MAX_WRONG && leftMs > 0) {
    const left = humanDuration(leftMs + 999).toLowerCase();
    throw new FleetError(
      "conflict",
      `too many wrong codes for ${user.Spec.Name}: try again in ${left}, or use a recovery code`,
    );
  }
  const accepted = step !== undefined && step > Factor.Step;
  const change = accepted
    ? { Factor: { ...Factor, Step: step } }
    : { WrongCodes: { Count: Count + 1, At: timeText(nowMs) } };
  tx.update("user", { ...user, ...change });
  // The waits bound these entries, so they cannot push others out of the log.
  if (!accepted) {
    const refusal = "the password was right, but the code of the second factor was wrong";
    auditRefusal(context, "user.log-in", { id }, { actor: user.Spec.Name, via: "" }, refusal);
  }
  return { accepted };
}
