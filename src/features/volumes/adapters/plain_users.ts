import { engineFind } from "../../../adapters/docker/engine.ts";
import type { EngineApi } from "../../../adapters/docker/engine.ts";
import { composeServiceOf, PROJECT_LABEL } from "../../../model/compose_labels.ts";
import { isLasting } from "../../../model/second_writer.ts";
import { isDataName, isFolder, overlaps } from "../../../model/task_data.ts";
import type { PlainUser } from "../../../model/plain_user.ts";
import { EngineVolumes } from "./engine_volumes.ts";
import { readMounts, resolvePath } from "./mounts.ts";

interface Inspected {
  readonly Config: { readonly Image: string };
  readonly State: { readonly Running: boolean };
  readonly HostConfig: { readonly RestartPolicy?: { readonly Name?: string } };
}

/** The running containers outside fleet that mount these volumes and folders; with `all`, the others too. */
export async function plainUsers(
  engine: EngineApi,
  { names, all }: { readonly names: readonly string[]; readonly all: boolean },
  signal: AbortSignal,
): Promise<PlainUser[]> {
  const volumes = new EngineVolumes(engine);
  const containers = await volumes.containers(all, signal);
  const taskIds = await Promise.all(containers.map((each) => volumes.taskOf(each, signal)));
  const others = containers.filter((_, i) => taskIds[i] === undefined)
    .flatMap((container) => (container.Mounts ?? []).map((mount) => ({ container, mount })));
  if (others.length === 0) return [];
  // A volume's folder can be mounted by its path, and a folder through a link or a volume.
  const folders = new Map((await volumes.list(signal)).map(({ name, folder }) => [name, folder]));
  const mounts = readMounts();
  const placeOf = async (name: string) => {
    const path = folders.get(name) ?? name;
    return isFolder(path) ? (await resolvePath(path, mounts).catch(() => ({ path }))).path : path;
  };
  const places = await Promise.all(names.map(placeOf));
  const found: PlainUser[] = [];
  for (const { container: { Id, Names, Labels }, mount } of others) {
    const place = await placeOf(mount.Name || mount.Source || "");
    const same = names.filter((_, i) =>
      places[i] === place || (isDataName(place) && overlaps(places[i]!, place))
    );
    const more = same[0] && await engineFind<Inspected>(engine, `/containers/${Id}/json`, signal);
    if (!more) continue;
    const project = composeServiceOf(Labels) && Labels![PROJECT_LABEL];
    found.push(...same.map((data) => ({
      ...{ data, container: (Names?.[0] ?? Id).replace(/^\//, ""), ...(project && { project }) },
      ...{ image: more.Config.Image, target: mount.Destination ?? "" },
      writes: more.State.Running && mount.RW === true,
      isLasting: isLasting(Labels, more.HostConfig.RestartPolicy?.Name),
      ...(places[names.indexOf(data)] !== place && { isPart: true }),
    })));
  }
  return found;
}
