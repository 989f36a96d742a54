/**
 * The calls to the node's Docker Engine about volumes and the containers that use them. To give a
 * volume new labels, fleet creates it anew and moves its folder away meanwhile. Lookups wait until
 * all folders are back in place.
 */
import { dirname } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import { cleanPath, isFolder } from "@/src/model/data/task_data.ts";
import { listContainers } from "@/src/adapters/docker/container_lists.ts";
import { isAnonymous, isVolumeName } from "@/src/model/data/volume.ts";
import {
  type EngineApi,
  engineCall,
  engineFind,
  engineGet,
  engineJson,
  filtersQuery,
} from "@/src/adapters/docker/engine.ts";
import { EngineError } from "@/src/adapters/docker/engine_error.ts";
import type { Inspection, ListedContainer } from "@/src/adapters/docker/inspection.ts";
import { engineRoot } from "@/src/adapters/docker/event_stream.ts";
import { LABEL } from "@/src/adapters/docker/labels.ts";
import { hasInheritedLabels } from "@/src/adapters/docker/strays.ts";
import { inPlace, lastingLabels, whileInPlace } from "@/src/adapters/docker/relabel.ts";
import type { VolumeSettings } from "@/src/adapters/docker/volume_check.ts";
import { pause } from "@/src/base/abortable.ts";

/** A volume of the local driver, whose data is in a folder on this machine. */
export interface LocalVolume {
  readonly name: string;
  readonly folder: string;
  readonly createdAt: string;
  readonly labels: Readonly<Record<string, string>>;
  /** True if a person chose the folder: for a bind mount, or a volume with the option `o=bind`. */
  readonly isBound: boolean;
}

interface EngineVolume extends VolumeSettings {
  readonly Name: string;
  readonly Mountpoint: string;
  readonly CreatedAt?: string;
}

/**
 * Matches the engine's errors for a container that is already in the wanted state, or has exited.
 */
const NOTHING_TO_DO = /is not running|is not paused|is already being removed/;
const ALREADY_PAUSED = /is already paused/;
/** With cgroup v1, runc gives up if a process does not get the processor in time. */
const TOO_BUSY = /unable to freeze/;
/** How long `untilTasksLeave` waits. */
const LEAVE_POLLS = 100;
const LEAVE_POLL_MS = 200;
/** How often a pause is tried on a busy machine. */
const MAX_FREEZES = 5;
/** With more names than this, the engine is asked for its whole list instead of a filtered one. */
const MAX_FILTERED = 32;

export class EngineVolumes {
  readonly #engine: EngineApi;

  constructor(engine: EngineApi) {
    this.#engine = engine;
  }

  /**
   * Runs `step` at a time when no volume is being created anew for its labels, so all folders are
   * where they belong. `step` must not call this class.
   */
  whileInPlace<T>(step: () => Promise<T>): Promise<T> {
    return whileInPlace(this.#engine, step);
  }

  /** Lists the named volumes whose data is in a folder. Anonymous volumes are left out. */
  async list(signal: AbortSignal): Promise<LocalVolume[]> {
    return (await this.#named({ driver: ["local"] }, signal)).filter(isLocal).map(localVolume);
  }

  /**
   * Lists the named volumes of all drivers, and the anonymous ones among `names`. `volume` is
   * undefined if the data is in no folder of this machine, as with NFS or another driver.
   * @param only whether volumes outside `names` may be left out
   */
  async all(
    signal: AbortSignal,
    names: readonly string[] = [],
    only = false,
  ): Promise<{ name: string; volume: LocalVolume | undefined }[]> {
    const volumeNames = names.filter(isVolumeName);
    const canFilter = only && volumeNames.length > 0 && volumeNames.length <= MAX_FILTERED;
    const volumes = await this.#named(canFilter ? { name: volumeNames } : {}, signal, names);
    return volumes.map((volume) => ({
      name: volume.Name,
      volume: isLocal(volume) ? localVolume(volume) : undefined,
    }));
  }

  /** Lists the named volumes that pass the filters, and the `anonymous` ones, sorted by name. */
  async #named(
    filters: Record<string, string[]>,
    signal: AbortSignal,
    anonymous: readonly string[] = [],
  ): Promise<EngineVolume[]> {
    await inPlace(this.#engine, signal);
    const { Volumes } = await engineGet<{ Volumes: EngineVolume[] | null }>(
      this.#engine,
      `/volumes?${filtersQuery(filters)}`,
      signal,
    );
    const isWanted = (name: string) => !isAnonymous(name) || anonymous.includes(name);
    return (Volumes ?? []).filter(({ Name }) => isVolumeName(Name) && isWanted(Name))
      .sort((a, b) => a.Name < b.Name ? -1 : 1);
  }

  /**
   * Returns undefined if the engine has no such volume.
   * @throws FleetError invalid if the volume's data is not in a folder
   */
  async find(name: string, signal: AbortSignal): Promise<LocalVolume | undefined> {
    const path = `/volumes/${encodeURIComponent(name)}`;
    await inPlace(this.#engine, signal);
    const volume = await engineFind<EngineVolume>(this.#engine, path, signal);
    if (volume === undefined) return undefined;
    if (isLocal(volume)) return localVolume(volume);
    throw new FleetError("invalid", `volume ${name} has its data elsewhere, so every node has it`);
  }

  /**
   * Returns the volume with this name, and creates it if it is missing. It does not get the label
   * that marks an anonymous volume, so `docker volume prune` spares it.
   */
  async ensure(
    name: string,
    labels: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): Promise<LocalVolume> {
    const body = { Name: name, Driver: "local", Labels: lastingLabels(labels) };
    return localVolume(
      await engineJson<EngineVolume>(this.#engine, "POST", "/volumes/create", { body, signal }),
    );
  }

  /** Removes a volume. Returns false if a container, running or not, still refers to it. */
  async remove(name: string, signal: AbortSignal): Promise<boolean> {
    try {
      await engineCall(this.#engine, "DELETE", `/volumes/${encodeURIComponent(name)}`, { signal });
      return true;
    } catch (error) {
      if (error instanceof EngineError && error.status === 404) return true;
      if (error instanceof EngineError && error.status === 409) return false;
      throw error;
    }
  }

  /** Waits, for a limited time, until no container of a task refers to the volume. */
  async untilTasksLeave(name: string, signal: AbortSignal): Promise<void> {
    const path = `/containers/json?all=1&${filtersQuery({ volume: [name], label: [LABEL.owner] })}`;
    for (let poll = 0; poll < LEAVE_POLLS; poll++) {
      if ((await engineGet<unknown[]>(this.#engine, path, signal)).length === 0) return;
      await pause(LEAVE_POLL_MS, signal);
    }
  }

  /** Those of the volumes that a running container uses. */
  async inUse(names: readonly string[], signal: AbortSignal): Promise<Set<string>> {
    if (names.length === 0) return new Set();
    const query = {
      all: false,
      ...(names.length <= MAX_FILTERED && { filters: { volume: names } }),
    };
    const containers = await listContainers(this.#engine, query, signal);
    const mounted = containers.flatMap(({ Mounts }) => Mounts ?? [])
      .flatMap(({ Type, Name }) => Type === "volume" && Name ? [Name] : []);
    return new Set(names).intersection(new Set(mounted));
  }

  /** Lists the running containers; with `all`, the others too. */
  containers(all: boolean, signal: AbortSignal): Promise<ListedContainer[]> {
    return engineGet(this.#engine, `/containers/json${all ? "?all=1" : ""}`, signal);
  }

  /** The ids of the paused containers. */
  async paused(signal: AbortSignal): Promise<string[]> {
    const path = `/containers/json?${filtersQuery({ status: ["paused"] })}`;
    return (await engineGet<ListedContainer[]>(this.#engine, path, signal)).map(({ Id }) => Id);
  }

  /** Undefined if the container is gone. */
  inspect(id: string, signal: AbortSignal): Promise<Inspection | undefined> {
    return engineFind<Inspection>(this.#engine, `/containers/${id}/json`, signal);
  }

  /** When the container last started; empty if it is gone. */
  async startedAt(id: string, signal: AbortSignal): Promise<string> {
    return (await this.inspect(id, signal))?.State.StartedAt ?? "";
  }

  /** The id of the container's first process; 0 if it does not run. */
  async pidOf(id: string, signal: AbortSignal): Promise<number> {
    return (await this.inspect(id, signal))?.State.Pid ?? 0;
  }

  /**
   * The id of the container's task. Undefined for a person's container, even if it has inherited a
   * task's labels.
   */
  async taskOf(container: ListedContainer, signal: AbortSignal): Promise<string | undefined> {
    const isPersonsContainer = await hasInheritedLabels(this.#engine, container, signal);
    return isPersonsContainer ? undefined : container.Labels?.[LABEL.taskId];
  }

  /**
   * Pauses or unpauses a container. Does nothing if the container has exited. A `pause` returns
   * `was-paused` if the container was already paused.
   */
  async freeze(
    id: string,
    verb: "pause" | "unpause",
    signal: AbortSignal,
    attempts: number = MAX_FREEZES,
  ): Promise<"was-paused" | void> {
    try {
      await engineCall(this.#engine, "POST", `/containers/${id}/${verb}`, { signal });
    } catch (error) {
      if (!(error instanceof EngineError)) throw error;
      if (ALREADY_PAUSED.test(error.message)) return "was-paused";
      if (TOO_BUSY.test(error.message) && attempts > 1) {
        return await this.freeze(id, verb, signal, attempts - 1);
      }
      if (error.status !== 404 && !NOTHING_TO_DO.test(error.message)) throw error;
    }
  }

  /**
   * Returns the folder where fleet keeps standby copies, received volume data, and data that was
   * set aside. The folder is in the engine's data directory, like the volumes, so a rename is
   * enough to move data into a volume. The engine ignores this folder.
   */
  async ownFolder(signal: AbortSignal): Promise<string> {
    return `${await this.rootFolder(signal)}/fleet-volumes`;
  }

  /** The engine's data directory. */
  rootFolder(signal: AbortSignal): Promise<string> {
    return engineRoot(this.#engine, signal);
  }
}

/** The folder that a volume with the option `o=bind` stands for. */
function boundFolder({ Options }: EngineVolume): string | undefined {
  const { o = "", device = "" } = Options ?? {};
  return /(^|,)r?bind(,|$)/.test(o) && isFolder(device) ? cleanPath(device) : undefined;
}

/** Whether the volume's data is in a folder on this machine. */
function isLocal(volume: EngineVolume): boolean {
  if (volume.Driver !== "local") return false;
  if (boundFolder(volume)) return true;
  // `size` is a quota. All other options mount a device or a network file system.
  return Object.keys(volume.Options ?? {}).every((key) => key === "size");
}

const localVolume = (volume: EngineVolume): LocalVolume => ({
  name: volume.Name,
  folder: boundFolder(volume) ?? volume.Mountpoint,
  createdAt: volume.CreatedAt ?? "",
  labels: volume.Labels ?? {},
  isBound: boundFolder(volume) !== undefined,
});

/** @throws FleetError unavailable if the engine's volumes are not on this machine */
export function checkFolder({ name, folder }: LocalVolume): void {
  try {
    Deno.statSync(dirname(folder));
  } catch {
    throw new FleetError(
      "unavailable",
      `the data of volume ${name} cannot be reached at ${folder}: does the engine run on another machine?`,
    );
  }
}
