import type { FileRequest } from "../../core/stack/convert_files.ts";
import { STACK_LABEL } from "../../core/stack/naming.ts";
import type { FileStep } from "../../core/stack/plan.ts";
import { isRepoSecret } from "../../model/repo.ts";
import { coversStack } from "../../model/user.ts";
import type { Person } from "../../model/user.ts";
import type { View } from "../../model/view.ts";
import { stackOf } from "../access/uses.ts";

/** A secret or config in a compose file, and what a deployment does with it. */
export interface PlannedFile extends FileRequest {
  readonly step: FileStep;
  /** Id and version of the object that has this name in the cluster; absent if there is none. */
  readonly current?: { readonly ID: string; readonly Version: { readonly Index: number } };
}

/** Compares a secret or config with the one in the cluster. `person` is the requesting user. */
export function plannedFile(view: View, file: FileRequest, person?: Person): PlannedFile {
  const current = view.byName(file.kind, file.name);
  if (!current) return { ...file, step: "create" };
  const { content } = file.entry;
  // Compare the content only if the person has rights to the stack. Anyone else could use the
  // result of the comparison to test guesses at a secret's value.
  const isOpen = !person || person.role === "administrator" ||
    coversStack(person, stackOf(current.Spec.Labels)) && !isRepoSecret(file.name);
  const same = content === undefined || (isOpen && current.Spec.Data === encoded(content));
  return { ...file, step: same ? "none" : "rotate", current };
}

/**
 * Plans a label update for an otherwise unchanged secret or config of `stack`. Objects that do not
 * belong to the stack are not relabelled, because the stack's label would cause them to be removed
 * with the stack.
 */
export function withLabelStep(view: View, stack: string, file: PlannedFile): PlannedFile {
  const now = view.byName(file.kind, file.name)?.Spec.Labels ?? {};
  if (file.step !== "none" || stackOf(now) !== stack) return file;
  const labels: typeof now = { ...file.entry.labels, [STACK_LABEL]: stack };
  const same = Object.keys({ ...now, ...labels }).every((key) => now[key] === labels[key]);
  return same ? file : { ...file, step: "labels" };
}

export function encoded(text: string): string {
  return new TextEncoder().encode(text).toBase64();
}
