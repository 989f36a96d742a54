import { hasFileLabels } from "../../core/stack/apply_plan.ts";
import type { PlannedFile } from "../../core/stack/apply_plan.ts";
import type { FileRequest } from "../../core/stack/convert_files.ts";
import type { View } from "../../model/view.ts";
import { stackOf } from "../access/uses.ts";
import { coversStack } from "../../model/person.ts";
import type { Person } from "../../model/person.ts";
import { isRepoSecret } from "../../model/repo_names.ts";

/** Compares a secret or config with the one in the cluster. `person` is the requesting user. */
export function plannedFile(view: View, file: FileRequest, person?: Person): PlannedFile {
  const { content } = file.entry;
  const data = content === undefined ? undefined : encoded(content);
  const withData = data === undefined ? file : { ...file, data };
  const current = view.byName(file.kind, file.name);
  if (!current) return { ...withData, step: "create" };
  // Compare the content only if the person has rights to the stack. Anyone else could use the
  // result of the comparison to test guesses at a secret's value.
  const isOpen = !person || person.role === "administrator" ||
    coversStack(person, stackOf(current.Spec.Labels)) && !isRepoSecret(file.name);
  const same = data === undefined || (isOpen && current.Spec.Data === data);
  return { ...withData, step: same ? "none" : "rotate", current };
}

/**
 * Plans a label update for an otherwise unchanged secret or config of `stack`. Objects that do not
 * belong to the stack are not relabelled, because the stack's label would cause them to be removed
 * with the stack.
 */
export function withLabelStep(view: View, stack: string, file: PlannedFile): PlannedFile {
  const now = view.byName(file.kind, file.name)?.Spec.Labels ?? {};
  if (file.step !== "none" || stackOf(now) !== stack) return file;
  return hasFileLabels(stack, file, now) ? file : { ...file, step: "labels" };
}

export function encoded(text: string): string {
  return new TextEncoder().encode(text).toBase64();
}
