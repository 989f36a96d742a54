/**
 * Writes the record of a stack's backup into the repository, as its last step. Snapshots without a
 * record are never listed as a backup.
 */
import { FleetError } from "@/src/base/errors.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import type { MissingPart } from "@/src/model/data/volume_backup.ts";
import { imageId, shortResticId } from "../../repository/model/restic_ids.ts";
import { repositoryAccess } from "../../repository/core/repository_access.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { BACKUP_CALLS } from "../../repository/model/backup_calls.ts";
import { retrying } from "@/src/features/volumes/jobs/job_link.calls.ts";
import {
  MAX_RECORD_CHARS,
  PIECE_CHARS,
  sealingPassword,
  type StackRecord,
  type StackState,
} from "../../records/model/stack_backup.ts";
import type { SavedImage } from "@/src/features/images/model/rescued_image.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { blanksOfStack } from "../../records/core/blanks.ts";
import type { StackJob } from "../../records/model/data_job.ts";

export interface SavedStack {
  readonly parts: readonly Required<StackPart>[];
  /** The parts that could not be saved. */
  readonly missing: readonly MissingPart[];
  /** The services, secrets and configs that the stack ran. */
  readonly state: StackState;
  /** The images that the repository has for this backup. */
  readonly images: readonly SavedImage[];
}

/** Sends the encrypted record in pieces to a node, which stores it. Returns the backup's id. */
export async function writeStackRecord(
  run: JobRun,
  job: StackJob,
  saved: SavedStack,
): Promise<string> {
  const stack = job.Stack;
  const { store } = run.work.options;
  const nodeId = saved.parts[0]!.NodeID;
  const missing = namesOf(saved.missing);
  const access = repositoryAccess(store);
  const node = nameOfNode(store, nodeId);
  const sealed = await sealRecord(run, recordOf(store, job, saved));
  // The last piece also tells the node which snapshots and which version the record is about.
  const last = {
    parts: [...new Set(saved.parts.map((part) => part.Snapshot))],
    images: saved.images.map(({ Parts }) => imageId(Parts[0]!.Digest)),
    ...(saved.state.Version && { version: saved.state.Version.Number }),
  };
  return await retrying(run, nodeId, async () => {
    // The node answers the last piece with the id of the record's snapshot.
    let answer = "";
    for (let offset = 0; offset < sealed.length; offset += PIECE_CHARS) {
      const end = offset + PIECE_CHARS;
      const isLast = end >= sealed.length;
      const piece = { offset, text: sealed.slice(offset, end), ...(isLast && { last }) };
      const request = { access, node, stack, piece, ...(missing.length > 0 && { missing }) };
      answer = await callNode(run, nodeId, BACKUP_CALLS["backup-record"], request, run);
    }
    return shortResticId(answer);
  });
}

function recordOf(view: View, job: StackJob, saved: SavedStack): StackRecord {
  // A name can be missing on one node, and saved on another.
  const savedNowhere = namesOf(saved.missing.filter(({ Cause }) => Cause !== "uncovered"))
    .filter((name) => !saved.parts.some((part) => part.Name === name));
  return {
    Stack: job.Stack,
    State: saved.state,
    Images: saved.images,
    LeftOut: [...job.LeftOut ?? [], ...savedNowhere],
    Blanks: blanksOfStack(view, job.Stack).filter(({ Name }) => job.LeftOut?.includes(Name)),
    Parts: saved.parts.map(({ Name, NodeID, Slots, Snapshot }) => {
      const RealPath = job.Parts.find((part) => part.Name === Name)?.RealPath;
      const Node = nameOfNode(view, NodeID);
      return { Name, Node, Slots, Snapshot, ...(RealPath && { RealPath }) };
    }),
  };
}

/** Encrypts the record with a password that only managers have, because it contains secrets. */
async function sealRecord(run: JobRun, record: StackRecord): Promise<string> {
  const { store, seal } = run;
  const password = sealingPassword(clusterOf(store)?.BackupRepository);
  const sealed = await seal!.seal(JSON.stringify(record), password);
  if (sealed.length <= MAX_RECORD_CHARS) return sealed;
  throw new FleetError(
    "invalid",
    `the secrets and configs of ${record.Stack} are too large for a backup`,
  );
}
