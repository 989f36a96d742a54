/**
 * Checks the container in a service's spec: its image, mounts, health check, secrets and configs.
 */
import { checkBindSettings } from "../containers/bind_settings.ts";
import { NS_PER_MS } from "../../base/duration.ts";
import type { ContainerSpec, HealthConfig, Mount } from "../containers/container_spec.ts";
import { devicesOf, isPrivileged } from "../access/host_access.ts";
import { isImageReference } from "../images/image_reference.ts";
import { cleanPath } from "../data/task_data.ts";
import { hasControlCharacters, isContainerPath, isVolumeNameOrTemplate } from "../names.ts";
import { checkUnhealthyLabel } from "../tasks/task_health.ts";
import { badField, checkNotNegative, FieldError } from "../field_error.ts";

const MOUNT_TYPES = ["bind", "volume", "tmpfs", "image"];
const PROPAGATIONS = ["private", "rprivate", "shared", "rshared", "slave", "rslave"];

export function validateContainer(container: ContainerSpec): void {
  if (!container.Image) badField("ContainerSpec", "image reference must be provided");
  if (!isImageReference(container.Image)) {
    badField("ContainerSpec", `"${container.Image}" is not a valid repository/tag`);
  }
  checkNotNegative("ContainerSpec.StopGracePeriod", container.StopGracePeriod);
  if (container.Privileges?.CredentialSpec) {
    badField(
      "ContainerSpec.Privileges.CredentialSpec",
      "credential specs are for Windows containers; fleet runs Linux ones",
    );
  }
  checkUnhealthyLabel(container);
  // These two readers throw if their labels are malformed.
  isPrivileged(container);
  devicesOf(container);
  checkBindSettings(container);
  validateMounts(container.Mounts ?? []);
  validateHealth(container.Healthcheck);
  validateFiles("secret", container.Secrets ?? [], (ref) => ref.SecretName ?? ref.SecretID);
  validateFiles(
    "config",
    (container.Configs ?? []).filter((c) => !c.Runtime),
    (ref) => ref.ConfigName ?? ref.ConfigID,
  );
}

function validateMounts(mounts: readonly Mount[]): void {
  const targets = new Set<string>();
  for (const mount of mounts) {
    const target = checkedTarget(mount);
    if (targets.has(target)) badMount(`duplicate mount point: ${mount.Target}`);
    targets.add(target);
  }
}

/** Checks one mount by itself, and returns its path in the container in a comparable form. */
function checkedTarget(mount: Mount): string {
  const type = mount.Type ?? "bind";
  if (type === "npipe" || type === "cluster") {
    badMount(`mount type "${type}" is not supported on Linux; use ${MOUNT_TYPES.join(", ")}`);
  }
  if (!MOUNT_TYPES.includes(type)) {
    badMount(`unknown mount type "${type}"; use ${MOUNT_TYPES.join(", ")}`);
  }
  if (!mount.Target) badMount("a mount needs a Target");
  if (type === "bind" && !mount.Source) {
    badMount(`the bind mount at ${mount.Target} needs a Source`);
  }
  if (type === "bind" && !mount.Source?.startsWith("/") && !mount.Source?.startsWith("{{")) {
    badMount(`invalid bind mount source, must be an absolute path: ${mount.Source}`);
  }
  const propagation = mount.BindOptions?.Propagation;
  if (propagation && !PROPAGATIONS.includes(propagation)) {
    badMount(`invalid MountPropagation: "${propagation}"; use ${PROPAGATIONS.join(", ")}`);
  }
  if (type === "tmpfs" && mount.Source) {
    badMount(`the tmpfs mount at ${mount.Target} cannot have a Source`);
  }
  // Docker's managers accept a volume mount with a relative target, although engines refuse it
  // later. fleet accepts such a mount too.
  if (!isContainerPath(type === "volume" ? `/${mount.Target}` : mount.Target)) {
    badMount(`invalid mount target, must be an absolute path: ${JSON.stringify(mount.Target)}`);
  }
  if (mount.Source && !isValidSource(type, mount.Source)) {
    badMount(`invalid ${type} source ${JSON.stringify(mount.Source)}`);
  }
  const target = cleanPath(mount.Target);
  if (target === "/") badMount("a mount cannot replace the container's /");
  return target;
}

const isValidSource = (type: string, source: string): boolean =>
  type === "volume" ? isVolumeNameOrTemplate(source) : !hasControlCharacters(source);

function validateHealth(health: HealthConfig | undefined): void {
  if (!health) return;
  for (const field of ["Interval", "Timeout", "StartPeriod", "StartInterval"] as const) {
    const value = health[field] ?? 0;
    if (value !== 0 && value < NS_PER_MS) {
      badField(`ContainerSpec.Healthcheck.${field}`, "must be 0 or at least 1ms");
    }
  }
  checkNotNegative("ContainerSpec.Healthcheck.Retries", health.Retries);
}

/** Checks the files at which a container gets its secrets or its configs. */
function validateFiles<R extends { readonly File?: { readonly Name?: string } }>(
  kind: string,
  references: readonly R[],
  nameOf: (reference: R) => string | undefined,
): void {
  const targets = new Map<string, string>();
  const refusal = (message: string) => new FieldError(kind, message, message);
  for (const reference of references) {
    const name = nameOf(reference) ?? "";
    const target = reference.File?.Name;
    if (!target) throw refusal(`malformed ${kind} reference "${name}": no target file given`);
    const parts = target.split("/");
    if (target === "." || parts.includes("..") || hasControlCharacters(target)) {
      throw refusal(`malformed ${kind} reference "${name}": invalid target path "${target}"`);
    }
    const other = targets.get(target);
    if (other !== undefined) {
      throw refusal(
        `${kind} references "${other}" and "${name}" have a conflicting target: "${target}"`,
      );
    }
    targets.set(target, name);
  }
}

function badMount(problem: string): never {
  badField("ContainerSpec.Mounts", problem);
}
