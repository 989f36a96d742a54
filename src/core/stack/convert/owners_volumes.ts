/**
 * Completes `volumes_from` for anonymous volumes. Under Compose's rules fleet gives the owner's
 * anonymous volumes names, and the member must mount the same ones.
 */
import type { ServiceSpec } from "../../../model/services/service_spec.ts";
import { sharingOf } from "../../../model/services/sharing.ts";
import { mountsOf, pathOf, unnamedVolumes, withVolumes } from "./unnamed_volumes.ts";

/**
 * Passes the anonymous volumes that fleet has named on to services with `volumes_from`. They
 * replace the volumes that a member's own image declares at these paths. A member with `:ro` gets
 * no mount for them, because the engine passes them on by itself.
 * @param specs owners before their members
 * @param declared the same services without the volumes of their images
 */
export function withOwnersVolumes(
  specs: readonly ServiceSpec[],
  declared: readonly ServiceSpec[] = specs,
): ServiceSpec[] {
  const finished: SpecsByName = new Map();
  return specs.map((spec, i) => {
    const member = withInheritedVolumes(spec, declared[i]!, finished);
    finished.set(member.Name, member);
    return member;
  });
}

type SpecsByName = Map<string | undefined, ServiceSpec>;

function withInheritedVolumes(
  member: ServiceSpec,
  declared: ServiceSpec,
  owners: SpecsByName,
): ServiceSpec {
  let spec = member;
  for (const sharing of sharingOf(member.TaskTemplate?.ContainerSpec)) {
    if (sharing.key !== "volumes_from" || sharing.kind !== "service") continue;
    const inherited = { ...unnamedVolumes(owners.get(sharing.name) ?? {}) };
    // The mounts in the member's compose file win over the owner's.
    for (const mount of mountsOf(declared)) delete inherited[pathOf(mount)];
    spec = sharing.access === "ro"
      ? withoutPaths(spec, Object.keys(inherited))
      : withVolumes(spec, inherited);
  }
  return spec;
}

function withoutPaths(spec: ServiceSpec, paths: readonly string[]): ServiceSpec {
  const Mounts = mountsOf(spec).filter((mount) => !paths.includes(pathOf(mount)));
  if (Mounts.length === mountsOf(spec).length) return spec;
  const task = spec.TaskTemplate;
  return { ...spec, TaskTemplate: { ...task, ContainerSpec: { ...task?.ContainerSpec, Mounts } } };
}
