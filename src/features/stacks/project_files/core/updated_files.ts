/**
 * Finds the secrets and configs whose data a person has changed with `secret update` or
 * `config update`, and that a deployment would overwrite with the project's file. The client asks
 * before it does so.
 */
import { UPDATED_BY_LABEL, wasReplaced } from "@/src/model/files/file_versions.ts";
import type { View } from "@/src/model/view.ts";
import type { PlannedFile } from "../../writes/core/writes.ts";

/**
 * One sentence for each update that the deployment of `files` would undo. Only files with the step
 * `rotate` matter, which replaces the stored data.
 */
export function undoneUpdates(view: View, files: readonly PlannedFile[]): string[] {
  return files.filter((file) => file.step === "rotate").flatMap((file) => {
    const author = view.byName(file.kind, file.name)?.Spec.Labels?.[UPDATED_BY_LABEL];
    if (!author && !bringsBackSecret(view, file)) return [];
    const change = `${author ?? "somebody"} has changed its data`;
    return `${file.kind} ${file.name}: ${change}, and this deployment undoes that`;
  });
}

/** Whether the deployment would give a secret data that a person has replaced. */
export function bringsBackSecret(view: View, file: PlannedFile): boolean {
  if (file.kind !== "secret" || file.step !== "rotate") return false;
  const stored = view.byName("secret", file.name);
  return stored !== undefined && wasReplaced(stored, file.data ?? "");
}
