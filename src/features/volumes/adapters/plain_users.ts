import { engineFind } from "../../../adapters/docker/engine.ts";
import type { EngineApi } from "../../../adapters/docker/engine.ts";
import { composeServiceOf, PROJECT_LABEL } from "../../../model/compose_labels.ts";
import { isLasting } from "../../../model/second_writer.ts";
import { isDataName, isFolder, overlaps } from "../../../model/task_data.ts";
import type { PlainUser } from "../../../model/plain_user.ts";
import { isAnonymous } from "../../../model/volume.ts";
import { EngineVolumes } from "./engine_volumes.ts";
import { readMounts, resolvePath } from "./mounts.ts";

const FOLDER_LABEL = "com.docker.compose.project.working_dir";

interface Program {
  readonly Entrypoint?: readonly string[] | null;
  readonly Cmd?: readonly string[] | null;
}

interface Inspected {
  /** The image's id. */
  readonly Image: string;
  readonly Config: Program & { readonly Image: string };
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
  const listed = await volumes.list(signal);
  const folders = new Map(listed.map(({ name, folder }) => [name, folder]));
  const dataName = (name: string) =>
    listed.find((one) => one.isBound && one.name === name)?.folder ?? name;
  const mounts = readMounts();
  const placeOf = async (name: string) => {
    const path = folders.get(name) ?? name;
    return isFolder(path) ? (await resolvePath(path, mounts).catch(() => ({ path }))).path : path;
  };
  const places = await Promise.all(names.map(placeOf));
  const found: PlainUser[] = [];
  for (const { container: { Id, Names, Labels, Mounts }, mount } of others) {
    const place = await placeOf(mount.Name || mount.Source || "");
    const same = names.filter((_, i) =>
      places[i] === place || (isDataName(place) && overlaps(places[i]!, place))
    );
    const more = same[0] && await engineFind<Inspected>(engine, `/containers/${Id}/json`, signal);
    if (!more) continue;
    const service = composeServiceOf(Labels)?.replaceAll(".", "-");
    const project = service && Labels![PROJECT_LABEL];
    const projectFolder = service && Labels![FOLDER_LABEL];
    const image = await engineFind<{ Config?: Program }>(
      engine,
      `/images/${more.Image}/json`,
      signal,
    );
    const otherData = (Mounts ?? []).filter((one) => one.RW && one !== mount)
      .map(({ Name, Source }) => dataName(Name || Source || ""))
      .filter((name) => isDataName(name) && !isAnonymous(name));
    found.push(...same.map((data) => ({
      ...{ data, container: (Names?.[0] ?? Id).replace(/^\//, ""), ...(project && { project }) },
      ...{ image: more.Config.Image, target: mount.Destination ?? "" },
      ...(image && { command: ownCommand(more.Config, image.Config ?? {}) }),
      ...{ otherData, ...(service && { service }), ...(projectFolder && { projectFolder }) },
      writes: more.State.Running && mount.RW === true,
      isLasting: isLasting(Labels, more.HostConfig.RestartPolicy?.Name),
      ...(places[names.indexOf(data)] !== place && { isPart: true }),
    })));
  }
  return found;
}

/** What a person has set in place of the image's entry point and command. */
function ownCommand(container: Program, image: Program): string {
  const text = (words: Program["Cmd"]) => words?.join(" ") ?? "";
  const [entry, command] = [text(container.Entrypoint), text(container.Cmd)];
  if (entry !== text(image.Entrypoint)) return `${entry} ${command}`.trim();
  return command === text(image.Cmd) ? "" : command;
}
