/** The answer to `GET /fleet/stacks/:stack/proof`. */
import type { ProofResult } from "@/src/features/backups/records/model/proof.ts";

export interface ProofStatus {
  /** The proof that waits or runs. */
  readonly Job?: { readonly ID: string; readonly Step: string };
  readonly LastProof?: ProofResult;
  readonly GoodProof?: ProofResult;
}
