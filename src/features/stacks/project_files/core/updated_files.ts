/**
 * Finds the secrets and configs whose data a person has changed with `secret update` or
 * `config update`, and that a deployment would overwrite with the project's file. The client asks
 * before it does so.
 */
import { UPDATED_BY_LABEL } from "@/src/model/files/file_versions.ts";
import type { View } from "@/src/model/view.ts";
import type { PlannedFile } from "../../writes/core/writes.ts";

/**
 * One sentence for each update that the deployment of `files` would undo. Only files with the step
 * `rotate` matter, which replaces the stored data.
 */
export function undoneUpdates(view: View, files: readonly PlannedFile[]): string[] {
  return files.filter((file) => file.step === "rotate").flatMap((file) => {
    const author = view.byName(file.kind, file.name)?.Spec.Labels?.[UPDATED_BY_LABEL];
    if (!author) return [];
    return `${file.kind} ${file.name}: ${author} has changed its data, and this deployment undoes that`;
  });
}

/** The names of the secrets that keep their data, because their files have a replaced value. */
export const keptSecrets = (files: readonly PlannedFile[]): string[] =>
  files.filter(({ isReplaced }) => isReplaced).map(({ name }) => name);
