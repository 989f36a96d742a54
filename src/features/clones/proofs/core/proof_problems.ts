/** Reports the apps whose backup has failed its proof. */
import { minuteText } from "@/src/model/meta.ts";
import type { Problem } from "@/src/model/problem.ts";
import type { View } from "@/src/model/view.ts";
import { servicesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { goodProofText } from "@/src/features/backups/records/model/proof_words.ts";
import { backupsOfAllStacks } from "@/src/features/backups/records/model/stack_backup.ts";
import { turnsProofsOff } from "./own_checks.ts";
import { withCause } from "@/src/base/errors.ts";

export function* proofProblems(view: View): Iterable<Problem> {
  for (const { ID: stack, FailedProof, GoodProof } of backupsOfAllStacks(view)) {
    if (!FailedProof) continue;
    const services = servicesOf(view, stack);
    if (services.length === 0 || services.some(({ Spec }) => turnsProofsOff(Spec))) continue;
    const { Backup, BackupAt, Reason, Log } = FailedProof;
    const Command = `fleet stack backup --test ${stack}`;
    const failure = `backup ${Backup} of ${minuteText(BackupAt)} has failed its proof`;
    yield {
      Kind: "backup-proof",
      Severity: "warning",
      Title: "A backup has failed its proof",
      Subject: `stack ${stack}`,
      Page: `#/stack/${stack}`,
      Sentence: `${withCause(failure, Reason)}; ${goodProofText(GoodProof)}`,
      WayOut: `mend that, back the app up again, and run ${Command}`,
      Next: { Aim: "Mend that, and back it up again. Then prove it", Command },
      ...(Log !== undefined && { Log: [Log] }),
    };
  }
}
