import { FleetError } from "../../../base/errors.ts";
import {
  dataTitle,
  isBuildFolder,
  isDataName,
  isFolder,
  overlaps,
} from "../../../model/task_data.ts";
import type { NodeData } from "../../../model/volume.ts";
import { LABEL } from "../../../adapters/docker/labels.ts";
import { checkFolder } from "./engine_volumes.ts";
import type { EngineVolumes, LocalVolume } from "./engine_volumes.ts";
import { exists, LOST_AND_FOUND } from "./folders.ts";
import { isNetworkType, mountsInside, readMounts, resolvePath, touching } from "./mounts.ts";
import type { ListedContainer } from "../../../adapters/docker/inspection.ts";
import { PROJECT_LABEL } from "../../../model/compose_labels.ts";

/** A container that mounts some data. */
export interface DataUser {
  readonly id: string;
  readonly name: string;
  readonly state: string;
  /** Only in a list of all containers. A task's container can run briefly between two lists. */
  readonly startedAt?: string;
  readonly isTask: boolean;
  readonly taskId?: string;
}

/** Finds the folder and the containers behind the name of a volume or folder. */
export class LocalData {
  readonly #engine: EngineVolumes;
  readonly #agentFolder: string;

  constructor(engine: EngineVolumes, agentFolder: string) {
    this.#engine = engine;
    this.#agentFolder = agentFolder;
  }

  /**
   * Describes those of the `folders` and anonymous volumes that exist, and all named volumes. With
   * `only`, it describes just the named volumes in `folders`.
   */
  async describe(
    folders: readonly string[],
    signal: AbortSignal,
    only = false,
  ): Promise<NodeData[]> {
    const found: NodeData[] = [];
    for (const { name, volume } of await this.#engine.all(signal, folders)) {
      if (only && !folders.includes(name)) continue;
      const state = volume && await stateOf(volume.folder, volume.isBound);
      if (!volume) found.push({ name, ...SHARED });
      else if (state) found.push({ name, ...state, ...projectOf(volume) });
      // The volumes of an engine on another machine cannot be seen, so they count as filled.
      else if (!volume.isBound) found.push({ name, isShared: false, isEmpty: isHere(volume) });
    }
    for (const name of folders.filter((name) => isFolder(name) && isDataName(name))) {
      const state = await stateOf(name, true);
      if (state) found.push({ name, ...state });
    }
    return found;
  }

  /**
   * Says where the data is, or would be. Returns undefined for a volume that the engine lacks.
   * @throws FleetError invalid if fleet must not read or replace the path
   */
  async locate(name: string, signal: AbortSignal): Promise<LocalVolume | undefined> {
    const data = isFolder(name)
      ? { name, folder: name, createdAt: "", labels: {}, isBound: true }
      : await this.#engine.find(name, signal);
    if (!data?.isBound) return data;
    const refuse = (why: string) => new FleetError("invalid", `${dataTitle(name)} ${why}`);
    const mounts = readMounts();
    const { path, isNetwork } = await resolvePath(data.folder, mounts);
    if (isNetwork) throw refuse("is on a network file system, so every node has it");
    if (!isDataName(data.folder) || !isDataName(path)) {
      throw refuse(`belongs to the machine (${path}): keep the data in another folder`);
    }
    for (const own of [this.#agentFolder, await this.#engine.rootFolder(signal)]) {
      if (!overlaps(path, await Deno.realPath(own).catch(() => own))) continue;
      throw refuse(`overlaps ${own}, which fleet or the engine owns: use another folder`);
    }
    const remote = mountsInside(mounts, path).find(({ type }) => isNetworkType(type));
    if (remote) throw refuse(`contains the network mount ${remote.path}: mount that elsewhere`);
    const info = await touching(path, () => Deno.lstat(path).catch(() => undefined));
    if (info && !info.isFile && !info.isDirectory) throw refuse("is neither a folder nor a file");
    return { ...data, folder: path };
  }

  /** Like {@link locate}, for data that must exist. @throws FleetError not-found */
  async find(name: string, signal: AbortSignal): Promise<LocalVolume> {
    const data = await this.locate(name, signal);
    if (!data || (data.isBound && !exists(data.folder))) {
      throw new FleetError("not-found", `this node has no ${dataTitle(name)}`);
    }
    checkFolder(data);
    return data;
  }

  /**
   * The running containers that use any of the data; with `all`, the other containers too. Mounts
   * of system paths such as `/` do not count. Neither do the read-only bind mounts of containers
   * that cannot follow the data, such as a log collector on every node.
   */
  async users(data: readonly LocalVolume[], signal: AbortSignal, all = false): Promise<DataUser[]> {
    const containers = await this.#engine.containers(all, signal);
    const bound = data.some(({ isBound }) => isBound) ? await this.#engine.list(signal) : [];
    const mounts = readMounts();
    const uses = async (container: ListedContainer) => {
      for (const { Type, Name, Source = "", RW } of container.Mounts ?? []) {
        if (Type === "volume" && data.some(({ name }) => name === Name)) return true;
        const source = Type === "bind"
          ? Source
          : bound.find(({ name, isBound }) => isBound && name === Name)?.folder ?? "";
        if (!isFolder(source) || (RW === false && !isReplica(container))) continue;
        const { path } = await resolvePath(source, mounts).catch(() => ({ path: source }));
        if (isDataName(path) && data.some(({ folder }) => overlaps(folder, path))) return true;
      }
      return false;
    };
    const users: DataUser[] = [];
    for (const container of containers) {
      if (!await uses(container)) continue;
      const { Id: id, Names, State: state = "" } = container;
      const name = (Names?.[0] ?? id).replace(/^\//, "");
      const taskId = await this.#engine.taskOf(container, signal);
      const run = all ? { startedAt: await this.#engine.startedAt(id, signal) } : {};
      const task = { isTask: taskId !== undefined, ...(taskId ? { taskId } : {}) };
      users.push({ id, name, state, ...run, ...task });
    }
    return users;
  }

  /** The ids of the tasks whose running containers use any of the data. */
  async taskIds(names: readonly string[], signal: AbortSignal): Promise<string[]> {
    const data = await Promise.all(names.map((name) => this.locate(name, signal)));
    const users = await this.users(data.flatMap((each) => each ?? []), signal);
    return users.flatMap(({ taskId }) => taskId ?? []);
  }

  /** The volumes with `o=bind`, and those of the `folders`, that are the same data as `name`. */
  async aliases(name: string, folders: readonly string[], signal: AbortSignal): Promise<string[]> {
    const bound = (await this.#engine.list(signal)).filter(({ isBound }) => isBound);
    const all = [...bound, ...folders.filter(isFolder).map((folder) => ({ name: folder, folder }))];
    const own = isFolder(name) ? name : bound.find((each) => each.name === name)?.folder;
    if (own === undefined) return [];
    const mounts = readMounts();
    const real = async (path: string) =>
      (await resolvePath(path, mounts).catch(() => ({ path }))).path;
    const [wanted, ...paths] = await Promise.all(
      [own, ...all.map(({ folder }) => folder)].map(real),
    );
    return all.filter((_, i) => paths[i] === wanted).map((each) => each.name);
  }

  /** @throws FleetError conflict while a running container uses the data */
  async checkUnused(data: LocalVolume, signal: AbortSignal): Promise<void> {
    if ((await this.users([data], signal)).length === 0) return;
    throw new FleetError("conflict", `a container uses ${dataTitle(data.name)} on this node`);
  }
}

const SHARED = { isShared: true, isEmpty: false };

function projectOf({ labels }: LocalVolume): Pick<NodeData, "project"> {
  const project = labels[PROJECT_LABEL]?.slice(0, 256);
  return project ? { project } : {};
}

const isHere = ({ folder }: LocalVolume): boolean => exists(folder.replace(/\/[^/]*$/, ""));

/** The task of a global service has its node's id in its name, where a replica has its slot. */
function isReplica({ Labels }: ListedContainer): boolean {
  const name = Labels?.[LABEL.taskName];
  return name !== undefined && !name.includes(`.${Labels?.[LABEL.nodeId]}.`);
}

/** When the file was created; undefined if its file system does not record that. */
export const birthOf = ({ birthtime }: Deno.FileInfo): string | undefined =>
  birthtime?.getTime() ? birthtime.toISOString() : undefined;

/** Returns undefined if the path does not exist. */
async function stateOf(
  given: string,
  mayBeRemote: boolean,
): Promise<Omit<NodeData, "name"> | undefined> {
  try {
    const { path, isNetwork } = mayBeRemote
      ? await resolvePath(given)
      : { path: given, isNetwork: false };
    if (isNetwork) return SHARED;
    return await touching(path, async () => {
      const info = await Deno.stat(path);
      if (!info.isFile && !info.isDirectory) return SHARED;
      // A program can replace a single file by a rename, so a file's birth says nothing.
      if (info.isFile) return { isShared: false, isEmpty: info.size === 0 };
      const birth = isBuildFolder(given) ? undefined : birthOf(info);
      return { isShared: false, isEmpty: !await hasEntries(path), ...(birth ? { birth } : {}) };
    });
  } catch (error) {
    const { NotFound, NotADirectory } = Deno.errors;
    if (error instanceof NotFound || error instanceof NotADirectory) return undefined;
    // Data that cannot be examined counts as present, so that its tasks start nowhere else.
    return { isShared: false, isEmpty: false };
  }
}

async function hasEntries(folder: string): Promise<boolean> {
  for await (const { name } of Deno.readDir(folder)) if (name !== LOST_AND_FOUND) return true;
  return false;
}
