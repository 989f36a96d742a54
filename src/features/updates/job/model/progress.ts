/** The reports with which the leader's work moves a safe update or a rollback to its next step. */
import type { Finding } from "@/src/features/stacks/records/model/finding.ts";
import type { Failure, OldVersion } from "./update.ts";
import type { UndoneNote } from "@/src/features/volumes/replace/model/old_data_words.ts";

/** What the leader has done or found. Each belongs to one step of a job. */
export type Progress =
  /** The images are pulled, and the data has its first copy. `old` is how the app answers now. */
  | { readonly kind: "prepared"; readonly old: OldVersion }
  /** Some services have stopped, so those that they depend on can follow. */
  | { readonly kind: "some-stopped" }
  /** The app has stopped, and the copy of its data is complete. */
  | { readonly kind: "saved" }
  /** The job has failed before it changed the app. */
  | { readonly kind: "given-up"; readonly failure: Failure }
  /** All services run, and those that have changed pass their health checks. */
  | { readonly kind: "healthy" }
  /** The new version works. A finding says of one service whether it works, and why. */
  | { readonly kind: "passed"; readonly findings: readonly Finding[] }
  /**
   * The new version has failed. With `rejected`, the update is undone. With `left`, the new version
   * stays, because some of the checkpoint is gone.
   */
  | {
    readonly kind: "rejected" | "left";
    readonly failure: Failure;
    readonly findings?: readonly Finding[];
  }
  /** The checkpoint cannot be restored now. The leader keeps trying. */
  | { readonly kind: "stuck"; readonly problem: string }
  /** A rollback has failed before it replaced any data. */
  | { readonly kind: "untouched"; readonly failure: Failure }
  /** A rollback has replaced no data, and must copy the checkpoint beside the live data again. */
  | { readonly kind: "interrupted" }
  /** The checkpoint's data is back. */
  | { readonly kind: "restored" } & UndoneNote;
