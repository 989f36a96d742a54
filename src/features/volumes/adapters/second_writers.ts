import { engineFind } from "../../../adapters/docker/engine.ts";
import type { EngineApi } from "../../../adapters/docker/engine.ts";
import { LABEL } from "../../../adapters/docker/labels.ts";
import { isLasting, isSecondWriter } from "../../../model/second_writer.ts";
import { isListedAsShared } from "../../../model/shared_data.ts";
import type { Task } from "../../../model/task.ts";
import { dataMounts, isFolder, writtenSources } from "../../../model/task_data.ts";
import { EngineVolumes } from "./engine_volumes.ts";
import { readMounts, resolvePath } from "./mounts.ts";

interface Inspected {
  readonly Config: { readonly Image: string };
  readonly HostConfig: { readonly RestartPolicy?: { readonly Name?: string } };
}

/** The running containers outside fleet that can damage the data to which these tasks write. */
export async function secondWriters(
  engine: EngineApi,
  tasks: readonly Task[],
  signal: AbortSignal,
): Promise<{ container: string; data: string }[]> {
  const written = tasks.flatMap(writtenMounts);
  if (written.length === 0) return [];
  const volumes = new EngineVolumes(engine);
  const others = (await volumes.containers(false, signal))
    .filter(({ Labels }) => Labels?.[LABEL.taskId] === undefined)
    .flatMap((container) =>
      (container.Mounts ?? []).filter(({ RW }) => RW).map((mount) => ({ container, mount }))
    );
  if (others.length === 0) return [];
  // A volume's folder can be mounted by its path, and a folder through a link or a volume.
  const folders = new Map((await volumes.list(signal)).map(({ name, folder }) => [name, folder]));
  const mounts = readMounts();
  const placeOf = async (name: string) => {
    const path = folders.get(name) ?? name;
    return isFolder(path) ? (await resolvePath(path, mounts).catch(() => ({ path }))).path : path;
  };
  const places = await Promise.all(written.map(({ name }) => placeOf(name)));
  const found = new Map<string, string>();
  for (const { container: { Id, Names, Labels }, mount } of others) {
    const place = await placeOf(mount.Name || mount.Source || "");
    const same = written.filter((_, i) => places[i] === place);
    const more = same[0] && await engineFind<Inspected>(engine, `/containers/${Id}/json`, signal);
    const own = more && same.find((own) =>
      isSecondWriter(own, {
        image: more.Config.Image,
        target: mount.Destination ?? "",
        isLasting: isLasting(Labels, more.HostConfig.RestartPolicy?.Name),
      })
    );
    if (own) found.set((Names?.[0] ?? Id).replace(/^\//, ""), own.name);
  }
  return [...found].map(([container, data]) => ({ container, data }));
}

/** Data on network file systems counts, because two writers damage a database anywhere. */
function writtenMounts(task: Task): { name: string; target: string; image: string }[] {
  const { Mounts = [], Image: image = "" } = task.Spec.ContainerSpec ?? {};
  return Mounts.flatMap((mount) => {
    const Spec = { ContainerSpec: { Mounts: [mount] } };
    const [source] = writtenSources(Spec);
    const name = dataMounts({ ...task, Spec })[0]?.name ?? source;
    return source && name ? [{ name, target: mount.Target ?? "", image }] : [];
  }).filter((mount) => !isListedAsShared(task.ServiceAnnotations?.Labels, mount));
}
