/**
 * Asks a node to write the missing files of a project's folder, such as its compose file, and turns
 * the answer into a note for the person. A stack's restore and a recovery both use this.
 */
import { withCause } from "@/src/base/errors.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import type { ArgsOf } from "@/src/model/calls/node_call.ts";
import { NO_COPY } from "@/src/model/project_files/originals.ts";
import type { Originals } from "@/src/model/project_files/originals_schema.ts";
import type { Version } from "@/src/features/stacks/records/model/stack.ts";
import { BACKUP_CALLS } from "../repository/model/backup_calls.ts";
import type { ProjectPlan } from "./project_plan.model.ts";
import {
  isOnNoNode,
  type ProjectOrder,
  type WrittenProject,
} from "../records/model/project_folder.ts";
import { PIECE_CHARS } from "../records/model/stack_backup.ts";

const WRITE = BACKUP_CALLS["project-write"];

interface Connection {
  readonly link: NodeLink;
  readonly signal: AbortSignal;
}

export interface ReturnedProject {
  /** Absent if no file was missing. */
  readonly note?: string;
  readonly hasFailed?: boolean;
  /** Whether all paths and contents are from people who may write to the hosts. */
  readonly isVouched?: boolean;
  /**
   * For each service, the project's files that it mounts. A service can mount a written file from
   * its path. For any other file it gets the copy that the cluster stores, and the entry only
   * records the path.
   */
  readonly written?: Record<string, Originals>;
}

/**
 * Writes the missing files of the version's folder. A failure becomes a note, because the app must
 * come back without its folder too. The result is empty if no node had the folder, as for a stack
 * from Git, or if `planOf` returns undefined because nothing must be written.
 */
export async function returnProject(
  connection: Connection,
  version: Version | undefined,
  planOf: (version: Version) => Promise<ProjectPlan | undefined>,
): Promise<ReturnedProject> {
  if (!version?.Folder || isOnNoNode(version)) return {};
  const files = `the files of ${version.Folder.Path}`;
  try {
    const plan = await planOf(version);
    if (!plan) return {};
    const answer = await sendInPieces(
      plan.order,
      (piece) => callNode(connection.link, plan.NodeID, WRITE, piece, connection),
    );
    const note = noteOf(plan, answer);
    const written = writtenByService(plan, answer);
    return { ...(note && { note }), isVouched: plan.isVouched, written };
  } catch (error) {
    connection.signal.throwIfAborted();
    return { note: withCause(`${files} are not written`, error), hasFailed: true };
  }
}

/** Sends the files in pieces, because one call may be too small. Returns the last answer. */
export async function sendInPieces<Answer>(
  order: ProjectOrder,
  send: (piece: ArgsOf<typeof WRITE>) => Promise<Answer>,
): Promise<Answer> {
  const json = JSON.stringify(order);
  for (let offset = 0;; offset += PIECE_CHARS) {
    const end = offset + PIECE_CHARS;
    const isLast = end >= json.length;
    const piece = { stack: order.stack, offset, text: json.slice(offset, end), isLast };
    const answer = await send(piece);
    if (isLast) return answer;
  }
}

/**
 * Makes {@link ReturnedProject.written}. `plan.originals` has the project's files that each service
 * could mount from their own paths. A service without any entry is left out.
 */
function writtenByService(plan: ProjectPlan, answer: WrittenProject): Record<string, Originals> {
  const entries = plan.originals.flatMap(([service, files]) => {
    const Files = files.flatMap((file) => {
      if (answer.written.includes(file.Source)) return [file];
      // This file was not written, so the service runs on the backup's copy of it. An entry with
      // `NO_COPY` is never mounted. It lets the leader compare that copy with the file at the path.
      // Only a path from people who may write to the hosts (`isVouched`) gets such an entry.
      return plan.isVouched ? [{ ...file, CopyID: NO_COPY }] : [];
    });
    return Files.length > 0 ? [[service, { NodeID: plan.NodeID, Files }] as const] : [];
  });
  return Object.fromEntries(entries);
}

function noteOf({ order, node, command }: ProjectPlan, answer: WrittenProject): string {
  const notes: string[] = [];
  if (answer.written.length > 0) {
    notes.push(
      `the project's missing files are back in ${order.folder} on ${node}, for ${command}`,
    );
  }
  if (answer.hasPrivateSecrets) {
    notes.push(
      "only their owner can read the files of secrets: let the containers' users read them before fleet down or eject",
    );
  }
  if (answer.spare) {
    notes.push(
      `files that fleet may not write to their old paths are in ${answer.spare} on ${node}: check them, and copy them there`,
    );
  }
  return notes.join("; ");
}
