/**
 * Versions of secrets and configs. New data makes a new object, which takes over the name. The old
 * object is marked as superseded, and services are changed to refer to the new one.
 */
import { fnv32 } from "../../base/fnv.ts";
import type { Config } from "./config.ts";
import type { ContainerSpec } from "../containers/container_spec.ts";
import type { Secret } from "./secret.ts";
import type { ServiceSpec } from "../services/service_spec.ts";

export type FileKind = "secret" | "config";

/**
 * Label that marks an old version of a secret or config. Its value is the id of the newer version,
 * which has taken over the name.
 */
export const SUPERSEDED_LABEL = "io.fleet.superseded-by";

/**
 * Label of a stack's secret or config whose data a person has replaced by hand. It names that
 * person, and stays until a deployment brings data of its own.
 */
export const UPDATED_BY_LABEL = "io.fleet.updated-by";

/** A secret remembers this many of its replaced values. */
const MAX_REPLACED = 16;

/** The field `Replaced` of the version that follows `old` with `next` as its spec. */
export function replacedAfter(old: Secret, next: Secret["Spec"]): Pick<Secret, "Replaced"> {
  const isByHand = next.Labels?.[UPDATED_BY_LABEL] !== undefined;
  const all = [...old.Replaced ?? [], ...isByHand ? [fnv32(old.Spec.Data ?? "")] : []];
  const present = fnv32(next.Data ?? "");
  const Replaced = all.filter((hash) => hash !== present).slice(-MAX_REPLACED);
  return Replaced.length > 0 ? { Replaced } : {};
}

/** Whether a person has replaced `data` in this secret. Without a record, any data may be that. */
export function wasReplaced({ Spec, Replaced }: Secret, data: string): boolean {
  return Replaced?.includes(fnv32(data)) ?? Spec.Labels?.[UPDATED_BY_LABEL] !== undefined;
}

export function isSuperseded(object: Secret | Config): boolean {
  return object.Spec.Labels?.[SUPERSEDED_LABEL] !== undefined;
}

/** Ids of all secrets or configs that a container uses. */
export function fileIds(spec: ContainerSpec | undefined, kind: FileKind): string[] {
  const ids = kind === "secret"
    ? (spec?.Secrets ?? []).map((use) => use.SecretID)
    : (spec?.Configs ?? []).map((use) => use.ConfigID);
  return ids.filter((id) => id !== undefined);
}

/**
 * Returns `spec` with its references to the secret or config `oldId` replaced by `newId`. A spec
 * that does not use `oldId` is returned unchanged.
 */
export function withVersions(
  spec: ServiceSpec,
  kind: FileKind,
  oldId: string,
  newId: string,
): ServiceSpec {
  const container = spec.TaskTemplate?.ContainerSpec;
  if (!container || !fileIds(container, kind).includes(oldId)) return spec;
  const next = kind === "secret"
    ? withSecret(container, oldId, newId)
    : withConfig(container, oldId, newId);
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: next } };
}

function withSecret(container: ContainerSpec, oldId: string, newId: string): ContainerSpec {
  const Secrets = (container.Secrets ?? []).map((use) =>
    use.SecretID === oldId ? { ...use, SecretID: newId } : use
  );
  return { ...container, Secrets };
}

/** A config can also be the container's credential spec, so that reference changes too. */
function withConfig(container: ContainerSpec, oldId: string, newId: string): ContainerSpec {
  const Configs = (container.Configs ?? []).map((use) =>
    use.ConfigID === oldId ? { ...use, ConfigID: newId } : use
  );
  const credentials = container.Privileges?.CredentialSpec;
  if (credentials?.Config !== oldId) return { ...container, Configs };
  const CredentialSpec = { ...credentials, Config: newId };
  return { ...container, Configs, Privileges: { ...container.Privileges, CredentialSpec } };
}
