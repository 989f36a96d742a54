/** Lists what a deployment changes in one running service. */

import type { ContainerSpec } from "../../../model/containers/container_spec.ts";
import { outgrowsPlain } from "../../../model/containers/plain.ts";
import { DOMAIN_LABEL, LOGINS_LABEL } from "../../../model/domains/service_domains.ts";
import { ownLabel } from "../../../model/labels/own_labels.ts";
import { partOf } from "../../../model/project_files/packed_files.ts";
import { isCronjob } from "../../../model/services/schedule_labels.ts";
import type { ServiceSpec } from "../../../model/services/service_spec.ts";
import { type FieldChange, specDifferences } from "./differences.ts";
import type { ObservedService, ObservedStack } from "./observed_stack.ts";

export function serviceChanges(
  current: ObservedService,
  spec: ServiceSpec,
  observed: ObservedStack,
): FieldChange[] {
  const before = withNames(withoutCronReplicas(current.Spec, spec), observed);
  const after = withNames(spec, observed);
  // A "plain" container is made as Compose would make it. It cannot hand its ports to the routing
  // mesh, so it is replaced if the new spec needs the mesh.
  const movesToMesh = current.form === "plain" && outgrowsPlain(spec);
  return [
    ...specDifferences(before, after).map((change) => withKeptLogin(change, before, after)),
    ...rotatedFiles(spec, observed),
    ...(movesToMesh ? [TO_THE_MESH] : []),
    ...packedChanges(current.Spec, spec),
  ];
}

/** A login belongs to its domain, so a spec without the label removes none. */
function withKeptLogin(change: FieldChange, before: ServiceSpec, after: ServiceSpec): FieldChange {
  const { field, replaces } = change;
  if (!field.startsWith("Labels.") || !field.endsWith(LOGINS_LABEL)) return change;
  const hadLogin = Boolean(ownLabel(before.Labels, LOGINS_LABEL)?.trim());
  const isSilent = ownLabel(after.Labels, DOMAIN_LABEL) !== undefined &&
    ownLabel(after.Labels, LOGINS_LABEL) === undefined;
  if (!hadLogin || !isSilent) return change;
  return { field, before: "", after: "the label goes, but the login stays", replaces };
}

const TO_THE_MESH: FieldChange = {
  field: "its form",
  before: "a plain container",
  after: "behind the routing mesh",
  replaces: true,
};

/**
 * Returns the running spec, adjusted for comparison with `next`. If the service is scheduled by
 * swarm-cronjob labels, its current replica count was set by the last run, not by a user. The count
 * is then taken from `next`, so that the plan does not report it as a change.
 */
function withoutCronReplicas(current: ServiceSpec, next: ServiceSpec): ServiceSpec {
  if (!isCronjob(current) || !isCronjob(next)) return current;
  if (!current.Mode?.Replicated || !next.Mode?.Replicated) return current;
  return { ...current, Mode: next.Mode };
}

/** Returns the spec with ids replaced by names, because a spec from a file has no ids yet. */
function withNames(spec: ServiceSpec, observed: ObservedStack): ServiceSpec {
  const task = spec.TaskTemplate ?? {};
  const networks = task.Networks
    ?.map(({ Target = "", ...use }) => ({
      ...use,
      Target: observed.networkNames.get(Target) ?? Target,
    }))
    .sort((a, b) => a.Target < b.Target ? -1 : 1);
  return {
    ...spec,
    TaskTemplate: {
      ...task,
      ...(networks ? { Networks: networks } : {}),
      ContainerSpec: withFileNames(task.ContainerSpec ?? {}, observed),
    },
  };
}

/**
 * Drops the ids of secrets and configs. A name gets the suffix "(old version)" if its id was not
 * that of the current version.
 */
function withFileNames(container: ContainerSpec, { fileIds }: ObservedStack): ContainerSpec {
  const versionedName = (kind: string, name = "", id = "") => {
    const currentId = fileIds.get(`${kind} ${name}`);
    const isCurrent = id === "" || currentId === undefined || id === currentId;
    return isCurrent ? name : `${name} (old version)`;
  };
  const { CredentialSpec, ...privileges } = container.Privileges ?? {};
  const { Config: _configId, ...credentials } = CredentialSpec ?? {};
  // `packedChanges` compares the secrets that carry a project's files.
  const secrets = (container.Secrets ?? []).filter((use) => !partOf(use.File?.Name));
  return {
    ...container,
    Privileges: { ...privileges, CredentialSpec: credentials },
    Secrets: secrets.map(({ SecretID, SecretName, ...use }) => ({
      ...use,
      SecretName: versionedName("secret", SecretName, SecretID),
    })),
    Configs: (container.Configs ?? []).map(({ ConfigID, ConfigName, ...use }) => ({
      ...use,
      ConfigName: versionedName("config", ConfigName, ConfigID),
    })),
  };
}

/**
 * The changes of mounted project files. These reach the nodes packed into one or more secrets
 * ("parts"). New content gives the secrets new names, so the name of the first part is compared.
 */
function packedChanges(before: ServiceSpec, after: ServiceSpec): FieldChange[] {
  const namesOf = ({ TaskTemplate }: ServiceSpec) =>
    new Map((TaskTemplate?.ContainerSpec?.Secrets ?? []).flatMap(({ File, SecretName }) => {
      const found = partOf(File?.Name);
      return found?.part === 0 ? [[found.target, SecretName] as const] : [];
    }));
  const old = namesOf(before);
  const next = namesOf(after);
  return [...new Set([...old.keys(), ...next.keys()])].sort()
    .filter((target) => old.get(target) !== next.get(target))
    .map((target) => ({
      field: `mount ${target}`,
      before: "",
      after: next.has(target) ? "new content from the project" : "no longer sent",
      replaces: true,
    }));
}

/** One change for each secret or config of the service that gets new content. */
function rotatedFiles(spec: ServiceSpec, observed: ObservedStack): FieldChange[] {
  const container = spec.TaskTemplate?.ContainerSpec;
  const names = [
    ...(container?.Secrets ?? []).map((use) => `secret ${use.SecretName}`),
    ...(container?.Configs ?? []).map((use) => `config ${use.ConfigName}`),
  ];
  return names.filter((name) => observed.files.get(name) === "rotate").map((name) => ({
    field: name,
    before: "",
    after: "new content",
    replaces: true,
  }));
}
