/**
 * Finds what is behind the name of a volume or folder on this node: its real path, and the
 * containers that use it. A "reach" is a container's mount of the data, or of a folder inside or
 * around it. Data "is bound" if a person has chosen its path, as for a bind mount or a volume with
 * `o=bind`.
 */
import { FleetError } from "@/src/base/errors.ts";
import { dataTitle, isFolder } from "@/src/model/data/task_data.ts";
import type { NodeData } from "@/src/model/data/volume.ts";
import { checkFolder, type EngineVolumes, type LocalVolume } from "./engine_volumes.ts";
import { isWithin } from "../../disks/adapters/byte_paths.ts";
import { exists } from "../../disks/adapters/folders.ts";
import { readMounts } from "../../disks/adapters/mounts.ts";
import type { ListedContainer } from "@/src/adapters/docker/inspection.ts";
import { writesBelow } from "./open_files.ts";
import { hasFormerFiles } from "./former_folders.ts";
import { behindLink, describeData } from "./describe_data.ts";
import { checkedRealPath } from "./checked_path.ts";
import { type Reach, reachesByContainer, realPathOrGiven } from "./mount_reach.ts";
import type { InnerOwner } from "../../jobs/data_calls.model.ts";
import { formerRefusal, type FormerUser } from "../core/former_user.ts";

/** A container that mounts some data. */
export interface DataUser {
  readonly id: string;
  readonly name: string;
  readonly state: string;
  /**
   * Set only in a list that includes stopped containers. It shows whether a container has run
   * briefly between two such lists.
   */
  readonly startedAt?: string;
  readonly isTask: boolean;
  readonly taskId?: string;
  readonly reaches: readonly Reach[];
}

export class LocalData {
  readonly #engine: EngineVolumes;
  readonly #agentFolder: string;

  constructor(engine: EngineVolumes, agentFolder: string) {
    this.#engine = engine;
    this.#agentFolder = agentFolder;
  }

  /**
   * Describes those of the `folders` and anonymous volumes that exist, and all named volumes. With
   * `only`, it describes just the named volumes in `folders`, and searches the data for a database.
   */
  describe(folders: readonly string[], signal: AbortSignal, only = false): Promise<NodeData[]> {
    return describeData(this.#engine, folders, only, signal);
  }

  /**
   * Returns the real path of a volume, or of a folder, which need not exist. Returns undefined for
   * a volume that the engine lacks.
   * @throws FleetError invalid if fleet must not read or replace the path
   */
  async locate(name: string, signal: AbortSignal): Promise<LocalVolume | undefined> {
    const data = isFolder(name)
      ? { name, folder: name, createdAt: "", labels: {}, isBound: true }
      : await this.#engine.find(name, signal);
    if (!data) return undefined;
    if (!data.isBound) return { ...data, folder: await behindLink(data.folder) };
    const chosen = { name, folder: data.folder };
    return {
      ...data,
      folder: await checkedRealPath(chosen, this.#engine, this.#agentFolder, signal),
    };
  }

  /** Like {@link locate}, for data that must exist. @throws FleetError not-found */
  async find(name: string, signal: AbortSignal): Promise<LocalVolume> {
    const data = await this.locate(name, signal);
    if (!data || (data.isBound && !exists(data.folder))) {
      throw new FleetError("not-found", `this node has no ${dataTitle(name)}`);
    }
    // This throws if the engine's volumes are on another machine.
    checkFolder(data);
    return data;
  }

  /**
   * The running containers that keep the data from being replaced. A reader does not. Neither does
   * a file manager with the folder around the data, unless it writes to a file of the data now.
   * @param spared real paths inside the data that are not replaced, so their mounts do not count
   */
  users(
    data: readonly LocalVolume[],
    signal: AbortSignal,
    spared: readonly string[] = [],
  ): Promise<DataUser[]> {
    const isSpared = (path: string) => spared.some((folder) => isWithin(path, folder));
    return this.#usersWhere(data, false, signal, async (reaches, { Id }) => {
      const written = reaches.filter(({ writes, path }) => writes && !isSpared(path));
      if (written.length === 0) return false;
      // A mount has `within` only if it is a folder above the data.
      const canWriteDirectly = written.some(({ within }) => !within);
      if (canWriteDirectly) return true;
      const pid = await this.#engine.pidOf(Id, signal);
      return pid > 0 && await writesBelow(pid, written.map(({ within }) => within!));
    });
  }

  /** The running containers that can write to any of the data. `withStopped` adds stopped ones. */
  writers(
    data: readonly LocalVolume[],
    signal: AbortSignal,
    withStopped = false,
  ): Promise<DataUser[]> {
    return this.#usersWhere(
      data,
      withStopped,
      signal,
      (reaches) => reaches.some(({ writes }) => writes),
    );
  }

  /**
   * The first container outside all tasks, running or not, that writes to a folder inside the data.
   * One that also mounts the data itself is an earlier user of the same data, and does not count.
   */
  async innerOwner(
    data: readonly LocalVolume[],
    signal: AbortSignal,
  ): Promise<InnerOwner | undefined> {
    const isData = ({ path }: Reach): boolean => data.some(({ folder }) => folder === path);
    for (const [container, reaches] of await reachesByContainer(this.#engine, data, true, signal)) {
      const inner = reaches.find(({ writes, within }) => writes && !within);
      if (!inner || reaches.some(isData) || await this.#engine.taskOf(container, signal)) continue;
      return { container: container.Names?.[0]?.slice(1) ?? container.Id, path: inner.path };
    }
  }

  /** The real paths in or around the data that running containers have mounted for writing. */
  async writtenMounts(data: readonly LocalVolume[], signal: AbortSignal): Promise<string[]> {
    const containers = await reachesByContainer(this.#engine, data, false, signal);
    return [...containers.values()].flat().filter(({ writes }) => writes).map(({ path }) => path);
  }

  /**
   * The running containers that mount the data, except those that only read a folder above it. A
   * backup looks in their labels for commands that it must run.
   */
  mounting(data: readonly LocalVolume[], signal: AbortSignal): Promise<DataUser[]> {
    return this.#usersWhere(
      data,
      false,
      signal,
      (reaches) => reaches.some(({ writes, within }) => writes || !within),
    );
  }

  /**
   * The first running task that writes to files to which the data's path no longer leads. This
   * happens when a `mount` or `mv` gives the path another folder after the container's start.
   */
  async formerUser(names: readonly string[], signal: AbortSignal): Promise<FormerUser | undefined> {
    // Data that cannot be located is skipped.
    const data = await Promise.all(names.map((name) => this.locate(name, signal).catch(() => {})));
    const located = data.flatMap((volume) => volume ?? []);
    const containers = await reachesByContainer(this.#engine, located, false, signal);
    for (const [container, reaches] of containers) {
      const written = reaches.filter(({ writes, within }) => writes && !within);
      if (written.length === 0 || !await this.#engine.taskOf(container, signal)) continue;
      const pid = await this.#engine.pidOf(container.Id, signal);
      for (const { path, target } of written) {
        if (!await hasFormerFiles(pid, target, path)) continue;
        return { container: container.Names?.[0]?.slice(1) ?? container.Id, target, path };
      }
    }
  }

  /** @throws FleetError invalid if a copy of the data's path would lack what its tasks write */
  async checkCurrent(names: readonly string[], signal: AbortSignal): Promise<void> {
    const user = await this.formerUser(names, signal);
    if (user) throw formerRefusal(user);
  }

  /** Describes the containers whose mounts of the data pass the test `isUser`. */
  async #usersWhere(
    data: readonly LocalVolume[],
    withStopped: boolean,
    signal: AbortSignal,
    isUser: (reaches: readonly Reach[], container: ListedContainer) => boolean | Promise<boolean>,
  ): Promise<DataUser[]> {
    const users: DataUser[] = [];
    const containers = await reachesByContainer(this.#engine, data, withStopped, signal);
    for (const [container, reaches] of containers) {
      if (!await isUser(reaches, container)) continue;
      const { Id: id, Names, State: state = "" } = container;
      const taskId = await this.#engine.taskOf(container, signal);
      users.push({
        id,
        name: (Names?.[0] ?? id).replace(/^\//, ""),
        state,
        ...(withStopped && { startedAt: await this.#engine.startedAt(id, signal) }),
        isTask: taskId !== undefined,
        ...(taskId ? { taskId } : {}),
        reaches,
      });
    }
    return users;
  }

  /** The ids of the tasks whose running containers can write to any of the data. */
  async taskIds(names: readonly string[], signal: AbortSignal): Promise<string[]> {
    const data = await Promise.all(names.map((name) => this.locate(name, signal)));
    const users = await this.writers(data.flatMap((volume) => volume ?? []), signal);
    return users.flatMap(({ taskId }) => taskId ?? []);
  }

  /** The volumes with `o=bind`, and those of the `folders`, that are the same data as `name`. */
  async aliases(name: string, folders: readonly string[], signal: AbortSignal): Promise<string[]> {
    const bound = (await this.#engine.list(signal)).filter(({ isBound }) => isBound);
    const candidates = [
      ...bound,
      ...folders.filter(isFolder).map((folder) => ({ name: folder, folder })),
    ];
    const ownFolder = isFolder(name) ? name : bound.find((volume) => volume.name === name)?.folder;
    if (ownFolder === undefined) return [];
    const mounts = readMounts();
    const [ownPath, candidatePaths] = await Promise.all([
      realPathOrGiven(ownFolder, mounts),
      Promise.all(candidates.map(({ folder }) => realPathOrGiven(folder, mounts))),
    ]);
    return candidates.filter((_, i) => candidatePaths[i] === ownPath).map((volume) => volume.name);
  }

  /** @throws FleetError conflict while a running container uses the data */
  async checkUnused(
    data: LocalVolume,
    signal: AbortSignal,
    spared?: readonly string[],
  ): Promise<void> {
    const [user] = await this.users([data], signal, spared);
    if (!user) return;
    throw new FleetError(
      "conflict",
      `a container uses ${dataTitle(data.name)} on this node: ${user.name}`,
    );
  }
}
