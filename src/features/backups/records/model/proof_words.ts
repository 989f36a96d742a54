/** The sentences about an app's proofs, for the status, the dashboard and the command line. */
import type { Tone } from "@/src/model/app_verdict.ts";
import { minuteText } from "@/src/model/meta.ts";
import type { ProofResult } from "./proof.ts";
import { withCause } from "@/src/base/errors.ts";

interface Proofs {
  readonly LastProof?: ProofResult;
  readonly GoodProof?: ProofResult;
  readonly FailedProof?: ProofResult;
}

/**
 * When the app was last proven. Undefined before its first proof. A failure's reason is in the list
 * of problems.
 * @param ago makes words such as `2 days ago`
 */
export function proofWords(
  { LastProof, GoodProof, FailedProof }: Proofs,
  ago: (time: string) => string,
): { readonly tone: Tone; readonly text: string } | undefined {
  if (!LastProof) return undefined;
  const last = GoodProof ? `last proven ${ago(GoodProof.At)}` : "never proven";
  if (FailedProof) return { tone: "bad", text: last };
  if (LastProof.Outcome === "proven") return { tone: "ok", text: `proven ${ago(LastProof.At)}` };
  if (LastProof.Outcome === "interrupted") {
    return {
      tone: "idle",
      text: withCause(`${last}; the last try has ended early`, LastProof.Reason),
    };
  }
  const text = withCause("cannot be proven here", LastProof.Reason);
  return { tone: "idle", text: GoodProof ? `${last}; now it ${text}` : text };
}

/** Names the backup that a person can still rely on after a failed proof. */
export function goodProofText(good: ProofResult | undefined): string {
  if (!good) return "no backup is known to start";
  return `the newest backup that did start is ${good.Backup} of ${minuteText(good.BackupAt)}`;
}
