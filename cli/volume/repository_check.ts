/** Follows a check or a repair of the whole repository, and tells what checks have found. */
import { FleetError, withCause } from "@/src/base/errors.ts";
import { type JobSource, untilEnded } from "@/src/client/until_ended.ts";
import {
  affectedText,
  damageText,
  damageWayOut,
} from "@/src/features/backups/records/model/damage_words.ts";
import type { CheckStatus, Damage } from "@/src/features/backups/records/model/repository_check.ts";
import { leavable } from "../jobs/follow.ts";
import { ago } from "../render/text.ts";
import type { VerbContext } from "../verb.ts";
import type { BackupCheck } from "@/src/model/data/volume_backup.ts";

/** @throws FleetError unavailable if it has failed; InterruptedError */
export async function runCheck(
  context: VerbContext,
  title: "check" | "repair",
  body?: object,
): Promise<CheckStatus["Last"]> {
  const { client, env } = context;
  const { ID } = await client.post<{ ID: string }>(`/fleet/repository/${title}`, body && { body });
  const source: JobSource<CheckStatus> = {
    title,
    async poll(signal) {
      const result = await client.get<CheckStatus>("/fleet/repository/check", { signal });
      if (result.Answer?.ID === ID) return { result };
      return result.Request?.ID === ID ? "runs" : "unknown";
    },
  };
  const { Answer, Last } = await leavable(
    context,
    () => [`The ${title} continues in the background. To cancel it: fleet volume check --cancel`],
    (signal) => untilEnded(source, env, signal),
  );
  if (Answer?.Problem === undefined) return Last;
  throw new FleetError("unavailable", withCause(`the ${title} did not finish`, Answer.Problem));
}

export function warnOfDamage({ warn }: VerbContext, damage: Damage): void {
  warn(`${damage.IsRepaired ? "warning" : "error"}: ${damageText(damage)}`);
  for (const one of damage.Affected) warn(`  damaged: ${affectedText(one)}`);
  warn(`Next: ${damageWayOut(damage)}`);
}

/** For the column `CHECKED`. */
export function checkedText({ CheckedAt, ReadAt, Damaged }: BackupCheck, nowMs: number): string {
  if (Damaged) return "DAMAGED";
  return CheckedAt ? `${ago(CheckedAt, nowMs)}${ReadAt ? ", read back" : ""}` : "not yet";
}
