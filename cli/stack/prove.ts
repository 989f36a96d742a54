/** `fleet stack backup --test`: starts a proof, waits for it, and prints its verdict. */
import { FleetError, withCause } from "@/src/base/errors.ts";
import type { ProofResult } from "@/src/features/backups/records/model/proof.ts";
import { goodProofText } from "@/src/features/backups/records/model/proof_words.ts";
import type { ProofStatus } from "@/src/features/clones/proofs/proof_status.model.ts";
import { minuteText } from "@/src/model/meta.ts";
import { EXIT } from "../exit_codes.ts";
import { type Followed, followJob, onChange } from "../jobs/follow.ts";
import { warnOfFailure } from "../several.ts";
import type { VerbContext } from "../verb.ts";
import { stackPath } from "./follow_data.ts";

/** Proves the stacks one after the other. Returns the highest exit code. */
export async function proveStacks(
  context: VerbContext,
  stacks: readonly string[],
  isDetached: boolean,
): Promise<number> {
  let code: number = EXIT.ok;
  for (const stack of stacks) {
    try {
      const { ID } = await context.client.post<{ ID: string }>(`${stackPath(stack)}/proof`);
      if (isDetached) context.print(stack);
      else code = Math.max(code, await report(context, stack, ID));
    } catch (error) {
      warnOfFailure(context, error);
      code = Math.max(code, EXIT.failed);
    }
  }
  return code;
}

async function report(context: VerbContext, stack: string, id: string): Promise<number> {
  const { result, GoodProof } = await followJob(context, proofJob(context, stack, id));
  const { Outcome, Backup, BackupAt, Reason, Log } = result;
  const backup = `its backup ${Backup} of ${minuteText(BackupAt)}`;
  if (Outcome === "proven") {
    context.print(`${stack} starts from ${backup}: ${evidenceText(result)}`);
    return EXIT.ok;
  }
  if (Outcome === "interrupted") {
    throw new FleetError("unavailable", withCause(`the proof of ${stack} has ended early`, Reason));
  }
  if (Outcome === "unprovable") context.warn(withCause(`${stack} cannot be proven here`, Reason));
  else context.warn(withCause(`${stack} has failed the proof of ${backup}`, Reason));
  if (Log !== undefined) context.warn(`Its log ends: ${Log}`);
  if (Outcome === "unprovable") return EXIT.failed;
  context.warn(`For ${stack}, ${goodProofText(GoodProof)}`);
  return EXIT.notConverged;
}

/** `2 volumes and 1 folder, ready after 41 s`. */
function evidenceText(result: ProofResult): string {
  const { Volumes = 0, Folders = 0, Files = 0, ReadyMs = 0, HasOwnCheck } = result;
  const counted = (count: number, noun: string) =>
    count === 0 ? [] : [`${count} ${noun}${count === 1 ? "" : "s"}`];
  const kinds = [
    ...counted(Volumes, "volume"),
    ...counted(Folders, "folder"),
    ...counted(Files, "file"),
  ];
  const data = kinds.join(" and ");
  const text = `${data || "no data"}, ready after ${Math.round(ReadyMs / 1000)} s`;
  return HasOwnCheck ? `${text}, and your check has passed` : text;
}

function proofJob(
  { client, warn }: VerbContext,
  Stack: string,
  id: string,
): Followed<ProofStatus & { result: ProofResult }> {
  const show = onChange(warn);
  return {
    title: `proof of ${Stack}`,
    jobs: () => [{ Kind: "proof", Stack }],
    async poll(signal) {
      const status = await client.get<ProofStatus>(`${stackPath(Stack)}/proof`, { signal });
      const { Job, LastProof } = status;
      if (LastProof?.ID === id) return { result: { ...status, result: LastProof } };
      if (Job?.ID !== id) return "unknown";
      show(`${Stack}: ${Job.Step}`);
      return "runs";
    },
  };
}
