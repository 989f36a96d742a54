/**
 * Gives a container away from its project's node the stored edits of its files, in place of the
 * deployed copies. Only the node's view of the task changes. The specs in the store keep the
 * deployed copies, so storing an edit restarts nothing and is no version of the stack.
 */
import type { ContainerSpec } from "../containers/container_spec.ts";
import { mountsInPlace } from "../containers/plain.ts";
import type { FileKind } from "../files/file_versions.ts";
import type { Service } from "../services/service.ts";
import type { Task } from "../tasks/task.ts";
import type { View } from "../view.ts";
import { copyIds, fileTarget } from "./originals.ts";
import { partOf, partTarget } from "./packed_files.ts";
import type { StoredEdit, StoredEdits } from "./stored_edits_schema.ts";

/** Marks the secrets and configs that hold edits. The value is the service's name. */
export const EDIT_LABEL = "io.fleet.edit";

/** The kind of object that holds a copy, or a part of an edit. Undefined if it was removed. */
export function kindOfFile(view: View, id: string): FileKind | undefined {
  if (view.get("secret", id)) return "secret";
  return view.get("config", id) ? "config" : undefined;
}

/** The ids of the secrets and configs that hold the edits. */
export const editIds = (edits: StoredEdits | undefined): string[] =>
  (edits?.Files ?? []).flatMap(({ IDs }) => IDs);

/** The edits that the service's next task inherits. Replicas all get the deployed copies. */
export const editsOfNextTask = (service: Service): StoredEdits | undefined =>
  service.StoredEdits && mountsInPlace(service.Spec) ? service.StoredEdits : undefined;

/** The task as its node gets it. Returns `task` itself if it has no edits. */
export function withStoredEdits(view: View, task: Task): Task {
  if (!task.StoredEdits) return task;
  const { StoredEdits: edits, ...plain } = task;
  const container = task.Spec.ContainerSpec;
  if (!container || edits.NodeID === task.NodeID) return plain;
  const ContainerSpec = containerWithEdits(view, container, edits);
  return { ...plain, Spec: { ...task.Spec, ContainerSpec } };
}

/** The edits that the task's container has instead of its copies. */
export function editsInUse(view: View, { NodeID, Spec, StoredEdits }: Task): StoredEdit[] {
  return NodeID === StoredEdits?.NodeID ? [] : matchingEdits(view, Spec.ContainerSpec, StoredEdits);
}

/** The edits that are whole, and belong to a copy that the container has. */
export function matchingEdits(
  view: View,
  container: ContainerSpec | undefined,
  edits: StoredEdits | undefined,
): StoredEdit[] {
  if (!edits) return [];
  const ids = copyIds(container);
  return edits.Files.filter(({ Target, CopyID, IDs }) =>
    ids.get(Target) === CopyID && IDs.length > 0 && IDs.every((id) => kindOfFile(view, id))
  );
}

/** Makes the container refer to the matching edits instead of their copies. */
export function containerWithEdits(
  view: View,
  container: ContainerSpec,
  edits: StoredEdits | undefined,
): ContainerSpec {
  const matching = matchingEdits(view, container, edits);
  if (matching.length === 0) return container;
  const idsAt = (target: string) => matching.find(({ Target }) => Target === target)?.IDs;
  const Secrets = container.Secrets?.flatMap((use) => {
    const packed = partOf(use.File?.Name);
    const ids = idsAt(packed?.target ?? fileTarget("secret", use.File?.Name ?? ""));
    if (!ids) return [use];
    if (!packed) return [{ ...use, SecretID: ids[0]! }];
    // The edit's parts replace all parts of the copy, whose number can differ.
    if (packed.part > 0) return [];
    return ids.map((SecretID, part) => {
      return { ...use, SecretID, File: { ...use.File, Name: partTarget(packed.target, part) } };
    });
  });
  const Configs = container.Configs?.map((use) => {
    const ids = use.File?.Name ? idsAt(fileTarget("config", use.File.Name)) : undefined;
    return ids ? { ...use, ConfigID: ids[0]! } : use;
  });
  return { ...container, ...(Secrets && { Secrets }), ...(Configs && { Configs }) };
}
