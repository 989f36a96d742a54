/**
 * Normally, a deployment replaces a changed secret or config, which restarts the services that use
 * it. These functions change the plan where it must not.
 */
import { fileIds, SUPERSEDED_LABEL, wasReplaced } from "@/src/model/files/file_versions.ts";
import { PACKED_LABEL } from "@/src/model/project_files/packed_files.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import type { PlannedFile } from "../../writes/core/writes.ts";

/**
 * A "file" is one secret or config. Its step is `rotate` if the deployment gives it new data, and
 * `labels` if only its labels change. `notes` are warnings for the person.
 */
export interface FilesPlan {
  readonly files: readonly PlannedFile[];
  readonly services: readonly ServiceSpec[];
  readonly notes: readonly string[];
}

/**
 * Gives the container of `fleet compose run` its own copy of each file that differs from the
 * cluster's. A copy is marked as an old version, so the leader removes it once nothing uses it.
 * @param prefix the start of the copies' names, which no other container has
 */
export function withCopies(plan: FilesPlan, prefix: string): FilesPlan {
  const copyNames = new Map<string, string>();
  const files = plan.files.map((file, index): PlannedFile => {
    if (file.step === "labels") return { ...file, step: "none" };
    if (!needsCopy(file)) return file;
    const { current: _current, ...rest } = file;
    const name = `${prefix}${index}`;
    copyNames.set(`${file.kind} ${file.name}`, name);
    const labels = { ...file.entry.labels, [SUPERSEDED_LABEL]: "none" };
    return { ...rest, name, step: "create", entry: { ...file.entry, labels } };
  });
  const services = plan.services.map((spec) => withRenamedFiles(spec, copyNames));
  return { ...plan, files, services };
}

function needsCopy({ step, data, entry }: PlannedFile): boolean {
  if (step === "none" || data === undefined) return false;
  // A new secret that carries a project's file is created under its own name.
  const isNewProjectFile = step === "create" && entry.labels?.[PACKED_LABEL] !== undefined;
  return !isNewProjectFile;
}

/** @param names the new names, by `secret NAME` or `config NAME` */
function withRenamedFiles(spec: ServiceSpec, names: ReadonlyMap<string, string>): ServiceSpec {
  const { Secrets, Configs, ...container } = spec.TaskTemplate?.ContainerSpec ?? {};
  const secrets = Secrets?.map(({ SecretName: name = "", ...reference }) => (
    { ...reference, SecretName: names.get(`secret ${name}`) ?? name }
  ));
  const configs = Configs?.map(({ ConfigName: name = "", ...reference }) => (
    { ...reference, ConfigName: names.get(`config ${name}`) ?? name }
  ));
  const ContainerSpec = {
    ...container,
    ...(secrets && { Secrets: secrets }),
    ...(configs && { Configs: configs }),
  };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}

/** Replaces no secret or config that a service uses. New services get its present data too. */
export function withoutReplacements(view: View, plan: FilesPlan): FilesPlan {
  const used = new Set(
    [...view.all("service")].map(({ Spec }) => Spec.TaskTemplate?.ContainerSpec)
      .flatMap((container) => [...fileIds(container, "secret"), ...fileIds(container, "config")]),
  );
  const notes = [...plan.notes];
  const files = plan.files.map((file): PlannedFile => {
    const { data: _, ...rest } = file;
    if (file.step !== "rotate" || !used.has(file.current!.ID)) return file;
    notes.push(
      `${file.kind} ${file.name} differs from its file, and stays as it is for the services that use it: "fleet up" updates it`,
    );
    return { ...rest, step: "none" };
  });
  return { ...plan, files, notes };
}

/** Keeps each secret whose file has data that a person has replaced, as after a leak. */
export function withoutReplacedSecrets(view: View, plan: FilesPlan): FilesPlan {
  const notes = [...plan.notes];
  const files = plan.files.map((file): PlannedFile => {
    if (!bringsBackSecret(view, file)) return file;
    notes.push(
      `secret ${file.name} keeps its data, because the files have a value that was replaced: put the new one into them, or use "fleet secret update"`,
    );
    const { data: _, ...rest } = file;
    return { ...rest, step: "none", isReplaced: true };
  });
  return { ...plan, files, notes };
}

function bringsBackSecret(view: View, file: PlannedFile): boolean {
  if (file.kind !== "secret" || file.step !== "rotate") return false;
  const stored = view.byName("secret", file.name);
  return stored !== undefined && wasReplaced(stored, file.data ?? "");
}
