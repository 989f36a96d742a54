/** Finds the named volumes that belong to a stack, which `fleet down --volumes` removes. */
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { Mount } from "@/src/model/containers/container_spec.ts";
import { FLAG_VOLUME_LABEL } from "@/src/model/services/one_off.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { commonMounts, isFolder } from "@/src/model/data/task_data.ts";
import { isVolumeName } from "@/src/model/data/volume.ts";
import type { Stack } from "../model/stack.ts";

type OneOffVolume = NonNullable<Stack["OneOffVolumes"]>[number];

/**
 * The stack's own named volumes that `spec` mounts. Each name comes with whether the volume is
 * bound to a folder of the host.
 */
export function declaredVolumes(spec: ServiceSpec, stack: string): (readonly [string, boolean])[] {
  return mountsOf(spec).filter((mount) => isDeclaredBy(stack, mount)).map((mount) => {
    // `commonMounts` names a volume that is bound to a folder by the path of that folder.
    const [data] = commonMounts({ ContainerSpec: { Mounts: [mount] } });
    return [mount.Source!, isFolder(data?.name ?? "")];
  });
}

/**
 * Whether the stack's compose file declares the volume. An external volume lacks the stack's label,
 * and a volume from a flag of `fleet compose run` is not in the file.
 */
function isDeclaredBy(stack: string, { Source = "", VolumeOptions }: Mount): boolean {
  const labels = VolumeOptions?.Labels ?? {};
  return isVolumeName(Source) && labels[STACK_LABEL] === stack && !labels[FLAG_VOLUME_LABEL];
}

/** The recorded volumes of one-offs that none of `specs` mounts. */
export function oneOffVolumesBeside(
  { OneOffVolumes = [] }: Stack,
  specs: readonly ServiceSpec[],
): OneOffVolume[] {
  const mounted = new Set(specs.flatMap(mountsOf).map(({ Source }) => Source));
  return OneOffVolumes.filter(({ Name }) => !mounted.has(Name));
}
