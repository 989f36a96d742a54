/**
 * Finds the project's files that were edited since the running services got their copies, so that a
 * restart can give the services the new content.
 */
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import { referencesOf } from "@/src/core/stack/plan/references.ts";
import { UPDATED_BY_LABEL } from "@/src/model/files/file_versions.ts";
import { partOf } from "@/src/model/project_files/packed_files.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import type { ServiceFiles } from "../../project_files/model/service_files.ts";
import type { Version } from "../../records/model/stack.ts";
import type { PlannedFile } from "../../writes/core/writes.ts";

type SecretUse = ServiceFiles["Secrets"][number];

/**
 * Whether the file differs from its content in `version`. It is not compared with the newest secret
 * or config, because somebody may have replaced that with data that is newer than the file.
 */
export function isEdited(view: View, version: Version, file: PlannedFile): boolean {
  const deployed = version.Parts?.Files.find(({ Kind, Name }) =>
    Kind === file.kind && Name === file.name
  );
  if (!deployed) return false;
  const spec = view.get(file.kind, deployed.ID)?.Spec;
  // The label marks data from `secret update` or `config update`. It never came from the file, so a
  // difference proves no edit.
  if (spec?.Data === undefined || spec.Labels?.[UPDATED_BY_LABEL]) return false;
  return spec.Data !== file.data;
}

/**
 * The running service's references to secrets and configs, changed to the newest content. `Edited`
 * names those that have changed. The service gets no further mount and loses none, because a
 * restart applies no change of the compose file.
 * @param view the cluster after the edited files were stored
 * @param sent the secrets and configs whose newest version has the content of the project's file
 */
export function withEditedFiles(
  view: View,
  plan: ServicePlan,
  sent: readonly PlannedFile[],
): ServiceFiles {
  const runningSpec = plan.current!.Spec;
  const Edited: string[] = [];
  const Secrets: SecretUse[] = [];
  for (const use of secretsOf(runningSpec)) {
    // The path in the container and the number of the part. Undefined for an ordinary secret.
    const packed = partOf(use.File?.Name);
    if (!packed) {
      const newId = editedId(view, sent, {
        kind: "secret",
        name: use.SecretName,
        id: use.SecretID,
      });
      if (newId) Edited.push(`secret ${use.SecretName}`);
      Secrets.push({ ...use, SecretID: newId ?? use.SecretID ?? "" });
      continue;
    }
    const newParts = editedParts(view, plan, packed.target);
    if (!newParts) {
      Secrets.push(use);
    } else if (packed.part === 0) {
      // The new parts replace all old ones, whose number can differ.
      Edited.push(packed.target);
      Secrets.push(...newParts);
    }
  }
  const Configs = (runningSpec.TaskTemplate?.ContainerSpec?.Configs ?? []).map((use) => {
    const newId = editedId(view, sent, { kind: "config", name: use.ConfigName, id: use.ConfigID });
    if (newId) Edited.push(`config ${use.ConfigName}`);
    return { ...use, ConfigID: newId ?? use.ConfigID ?? "" };
  });
  return { Name: plan.name, Secrets, Edited, Configs };
}

/** A service's reference to a secret or config. */
interface UsedFile {
  readonly kind: "secret" | "config";
  readonly name: string | undefined;
  readonly id: string | undefined;
}

/**
 * The id to which the reference must change. Undefined if the file was not sent, or if the service
 * has its newest version already.
 */
function editedId(view: View, sent: readonly PlannedFile[], used: UsedFile): string | undefined {
  const file = sent.find(({ kind, name }) => kind === used.kind && name === used.name);
  const newestId = file && view.byName(file.kind, file.name)?.ID;
  return newestId === used.id ? undefined : newestId;
}

/**
 * The parts of the new content at the container's path `target`. Undefined if the service has this
 * content already, or if the compose file now has no packed file there.
 */
function editedParts(view: View, plan: ServicePlan, target: string): SecretUse[] | undefined {
  const parts = partsAt(plan.spec, target)
    .map((use) => ({ ...use, SecretID: view.byName("secret", use.SecretName!)?.ID ?? "" }));
  if (parts.length === 0) return undefined;
  // New content gets new secrets for all its parts, so the first part tells.
  const isSame = parts[0]!.SecretID === partsAt(plan.current!.Spec, target)[0]!.SecretID;
  return isSame ? undefined : parts;
}

/** Whether the running service has the secret or config, or an earlier copy of the packed file. */
export function hasCopy(plan: ServicePlan, { kind, name }: PlannedFile): boolean {
  const runningSpec = plan.current!.Spec;
  if (referencesOf(runningSpec)[`${kind}s`].includes(name)) return true;
  if (kind !== "secret") return false;
  return secretsOf(plan.spec)
    .filter((use) => use.SecretName === name)
    .flatMap((use) => partOf(use.File?.Name)?.target ?? [])
    .some((target) => partsAt(runningSpec, target).length > 0);
}

const secretsOf = (spec: ServiceSpec): readonly SecretUse[] =>
  spec.TaskTemplate?.ContainerSpec?.Secrets ?? [];

const partsAt = (spec: ServiceSpec, target: string): SecretUse[] =>
  secretsOf(spec).filter((use) => partOf(use.File?.Name)?.target === target);
