/**
 * The stored results of proofs. A proof starts a sealed clone from an app's backup, judges it, and
 * removes it. The feature `clones` carries it out.
 */
import { bool, type Infer, int, obj, oneOf, opt, str } from "@/src/model/json.ts";

export const ProofResult = obj({
  /** The job's id. */
  ID: str,
  /** When the proof ended. */
  At: str,
  /**
   * Only `proven` and `failed` say something about the backup. `unprovable`: the app cannot be
   * tried in this cluster. `interrupted`: the proof has ended before its verdict.
   */
  Outcome: oneOf(["proven", "failed", "unprovable", "interrupted"]),
  /** The id and the time of the backup. */
  Backup: str,
  BackupAt: str,
  /** Why the backup is not proven. */
  Reason: opt(str),
  /** The last line in the log of the service that has failed, without secret values. */
  Log: opt(str),
  /** The version in a proven backup. */
  StackVersion: opt(int),
  /** The numbers of volumes, folders and mounted files that a proven backup has started on. */
  Volumes: opt(int),
  Folders: opt(int),
  Files: opt(int),
  /** The time from the proof's start until the app ran. */
  ReadyMs: opt(int),
  /** Set if the owner's own check has passed. */
  HasOwnCheck: opt(bool),
  /** What a scheduled proof has read. It counts towards the checks' daily limit. */
  ReadBytes: opt(int),
});
export type ProofResult = Infer<typeof ProofResult>;

/** The fields of a stack's record in the table `backup`. */
export const proofFields = {
  /** The last proof, whatever its outcome. */
  LastProof: opt(ProofResult),
  /** The last proof that has passed. The keep rules spare its backup. */
  GoodProof: opt(ProofResult),
  /** The last proof that has failed, until a later one passes. */
  FailedProof: opt(ProofResult),
};
