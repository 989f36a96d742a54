/**
 * Finds the secrets and configs whose data a person has changed with `secret update` or
 * `config update`, and that a deployment would overwrite with the project's file. The client asks
 * before it does so.
 */
import { UPDATED_BY_LABEL, wasReplaced } from "@/src/model/files/file_versions.ts";
import type { View } from "@/src/model/view.ts";
import type { Version } from "../../records/model/stack.ts";
import type { PlannedFile } from "../../writes/core/writes.ts";

/**
 * One sentence for each update that the deployment of `files` would undo. Only files with the step
 * `rotate` matter, which replaces the stored data.
 */
export function undoneUpdates(
  view: View,
  files: readonly PlannedFile[],
  current: Version | undefined,
): string[] {
  return files.filter((file) => file.step === "rotate").flatMap((file) => {
    const author = authorOfUpdate(view, file, current) ??
      (bringsBackSecret(view, file) && "somebody");
    if (!author) return [];
    return `${file.kind} ${file.name}: ${author} has changed its data, and this deployment undoes that`;
  });
}

/** Whether the deployment would give a secret data that a person has replaced. */
export function bringsBackSecret(view: View, file: PlannedFile): boolean {
  if (file.kind !== "secret" || file.step !== "rotate") return false;
  const stored = view.byName("secret", file.name);
  return stored !== undefined && wasReplaced(stored, file.data ?? "");
}

/**
 * The person who has updated the secret or config since its deployment. Undefined if nobody has.
 */
function authorOfUpdate(
  view: View,
  { kind, name }: PlannedFile,
  current: Version | undefined,
): string | undefined {
  const stored = view.byName(kind, name);
  const labelledAuthor = stored?.Spec.Labels?.[UPDATED_BY_LABEL];
  if (labelledAuthor) return labelledAuthor;
  // An update by release 0.5.0 has left no label. It shows only as another id than the version has.
  const deployed = current?.Parts?.Files.find(({ Kind, Name }) => Kind === kind && Name === name);
  if (deployed === undefined || deployed.ID === stored?.ID) return undefined;
  const auditEntry = [...view.all("audit")].find(({ ObjectID, Action, Refusal }) =>
    ObjectID === deployed.ID && Action === `${kind}.rotate` && !Refusal
  );
  return auditEntry?.Actor ?? "somebody";
}
