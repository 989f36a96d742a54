/** Finds the parts of a backup that cannot be saved, so that the backup can go on without them. */
import { factsOf, messageOf } from "@/src/base/errors.ts";
import { decodeFromNode } from "@/src/model/calls/from_agent.ts";
import { list } from "@/src/model/json.ts";
import { MissingPart } from "@/src/model/data/volume_backup.ts";
import { isPart, missingPart, notReadyText } from "../core/missing_parts.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { BACKUP_CALLS } from "../../repository/model/backup_calls.ts";
import {
  callWithRetries,
  errorOn,
  type JobLink,
} from "@/src/features/volumes/jobs/job_link.calls.ts";
import type { View } from "@/src/model/view.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";

/**
 * Asks all nodes at once, and returns the unsound parts with their reasons. All parts of a node
 * that is not ready, or does not answer, are unsound.
 */
export async function unsoundParts(
  link: JobLink,
  parts: readonly StackPart[],
): Promise<MissingPart[]> {
  const partsByNode = [...Map.groupBy(parts, (part) => part.NodeID)];
  const unsoundByNode = await Promise.all(
    partsByNode.map(([nodeId, nodeParts]) => unsoundOn(link, nodeId, nodeParts)),
  );
  return unsoundByNode.flat();
}

async function unsoundOn(
  link: JobLink,
  nodeId: string,
  parts: readonly StackPart[],
): Promise<MissingPart[]> {
  const { store, signal } = link;
  if (!isReady(store, nodeId)) {
    return parts.map((part) => missingPart(store, part, notReadyText(store, part)));
  }
  const call = BACKUP_CALLS["backup-examine"];
  try {
    const flaws = await callWithRetries(link, nodeId, call, { names: namesOf(parts) });
    return parts.flatMap((part) => {
      const flaw = flaws.find(({ name }) => name === part.Name);
      return flaw ? [missingPart(store, part, flaw.problem)] : [];
    });
  } catch (error) {
    signal.throwIfAborted();
    const problem = messageOf(errorOn(link, nodeId, error));
    return parts.map((part) => missingPart(store, part, problem));
  }
}

/** The parts with files that a failed attempt could not read, as the node's `error` names them. */
export function unreadParts(
  view: View,
  parts: readonly StackPart[],
  error: unknown,
): MissingPart[] {
  const unreadData = factsOf(error)?.unreadData ?? [];
  const reported = decodeFromNode(list(MissingPart), unreadData, "unread data");
  return parts.flatMap((part) => {
    const unread = reported.find((missing) => isPart(view, missing, part));
    return unread ? [missingPart(view, part, unread.Problem, "unread")] : [];
  });
}
