/** Finds and removes the packed secrets that no service and no rollback needs any more. */
import type { Transaction } from "@/src/core/store/transaction.ts";
import { fileIds } from "@/src/model/files/file_versions.ts";
import type { Secret } from "@/src/model/files/secret.ts";
import { PACKED_LABEL } from "@/src/model/project_files/packed_files.ts";
import type { View } from "@/src/model/view.ts";
import type { Version } from "../../records/model/stack.ts";
import { hasRun, historyOf } from "./history.ts";
import { stackOf } from "../../records/core/stack_services.ts";
import { keptParts } from "../model/rollback_parts.ts";

/** Removes the stack's packed secrets that no remaining version and no service needs. */
export function removeOldPacked(tx: Transaction, stack: string): void {
  const versions = historyOf(tx, stack).filter(hasRun).map(({ version }) => version);
  const unneeded = [...tx.all("secret")].filter((secret) =>
    stackOf(secret) === stack && PACKED_LABEL in secret.Spec.Labels! &&
    !mayBeNeededByVersions(secret, versions)
  );
  if (unneeded.length === 0) return;
  const used = usedSecrets(tx);
  for (const { ID } of unneeded) {
    if (!used.includes(ID)) tx.remove("secret", ID);
  }
}

/** @param versions newest first */
function mayBeNeededByVersions(secret: Secret, versions: readonly Version[]): boolean {
  // A secret that is newer than the oldest version stays: a deployment may just have created it.
  if (secret.CreatedAt > versions.at(-1)!.Time) return true;
  // The compose file's text is searched too, for a version without parts.
  return versions.some(({ Parts, File }) =>
    Parts?.Files.some(({ ID }) => ID === secret.ID) || File.includes(secret.Spec.Name!)
  );
}

/** The packed secrets among `ids` that no version and no service needs. */
export function spareParts(view: View, ids: readonly string[]): string[] {
  const packed = ids.filter((id) =>
    view.get("secret", id)?.Spec.Labels?.[PACKED_LABEL] !== undefined
  );
  if (packed.length === 0) return [];
  const kept = [...keptParts(view)].flatMap(({ Files }) => Files.map(({ ID }) => ID));
  return [...new Set(packed).difference(new Set([...kept, ...usedSecrets(view)]))];
}

/** The ids of the secrets that services use or can roll back to. */
export const usedSecrets = (view: View): string[] =>
  [...view.all("service")].flatMap(({ Spec, PreviousSpec }) => [Spec, PreviousSpec])
    .flatMap((spec) => fileIds(spec?.TaskTemplate?.ContainerSpec, "secret"));
