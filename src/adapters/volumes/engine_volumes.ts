import { dirname } from "node:path";
import { FleetError } from "../../base/errors.ts";
import { isAnonymous, isVolumeName } from "../../model/volume.ts";
import { engineCall, EngineError, engineJson, filtersQuery } from "../docker/engine.ts";
import type { EngineApi } from "../docker/engine.ts";
import { LABEL } from "../docker/labels.ts";

/** A volume of the local driver, whose data is in a folder on this machine. */
export interface LocalVolume {
  readonly name: string;
  readonly folder: string;
  readonly createdAt: string;
  readonly labels: Readonly<Record<string, string>>;
}

interface EngineVolume {
  readonly Name: string;
  readonly Driver: string;
  readonly Mountpoint: string;
  readonly CreatedAt?: string;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly Options?: Readonly<Record<string, string>> | null;
}

/**
 * Matches the engine's errors for a container that is already in the wanted state, or has exited.
 */
const NOTHING_TO_DO = /is not running|is not paused|is already being removed/;
const ALREADY_PAUSED = /is already paused/;

export class EngineVolumes {
  readonly #engine: EngineApi;

  constructor(engine: EngineApi) {
    this.#engine = engine;
  }

  /**
   * Lists the named volumes whose data is in the engine's data directory. Anonymous volumes are
   * left out.
   */
  async list(signal: AbortSignal): Promise<LocalVolume[]> {
    const path = `/volumes?${filtersQuery({ driver: ["local"] })}`;
    const { Volumes } = await engineJson<{ Volumes: EngineVolume[] | null }>(
      this.#engine,
      "GET",
      path,
      { signal },
    );
    return (Volumes ?? []).filter(isLocal).map(localVolume)
      .filter(({ name }) => isVolumeName(name) && !isAnonymous(name))
      .sort((a, b) => a.name < b.name ? -1 : 1);
  }

  /**
   * Returns undefined if the engine has no such volume.
   * @throws FleetError invalid if the volume's data is not in the engine's data directory
   */
  async find(name: string, signal: AbortSignal): Promise<LocalVolume | undefined> {
    try {
      const path = `/volumes/${encodeURIComponent(name)}`;
      const volume = await engineJson<EngineVolume>(this.#engine, "GET", path, { signal });
      if (isLocal(volume)) return localVolume(volume);
    } catch (error) {
      if (error instanceof EngineError && error.status === 404) return undefined;
      throw error;
    }
    throw new FleetError("invalid", `volume ${name} has its data elsewhere, so every node has it`);
  }

  /** Returns the volume with this name, creating it first if necessary. */
  async ensure(
    name: string,
    labels: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): Promise<LocalVolume> {
    const body = { Name: name, Driver: "local", Labels: labels };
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

  /** Maps the name of each volume in use to the ids of the running containers that use it. */
  async inUse(signal: AbortSignal): Promise<Map<string, string[]>> {
    const containers = await engineJson<
      { Id: string; Mounts?: readonly { Type?: string; Name?: string }[] | null }[]
    >(this.#engine, "GET", "/containers/json", { signal });
    const users = new Map<string, string[]>();
    for (const { Id, Mounts } of containers) {
      for (const { Type, Name } of Mounts ?? []) {
        if (Type === "volume" && Name) users.set(Name, [...users.get(Name) ?? [], Id]);
      }
    }
    return users;
  }

  /** Returns the names of running containers that use the volume but do not belong to a task. */
  async strangers(name: string, signal: AbortSignal): Promise<string[]> {
    const path = `/containers/json?${filtersQuery({ volume: [name] })}`;
    const containers = await engineJson<
      { Names?: readonly string[]; Labels?: Readonly<Record<string, string>> | null }[]
    >(this.#engine, "GET", path, { signal });
    return containers.filter(({ Labels }) => Labels?.[LABEL.taskId] === undefined)
      .map(({ Names }) => (Names?.[0] ?? "").replace(/^\//, ""));
  }

  /**
   * Pauses or unpauses a container. Does nothing if the container has exited. A `pause` returns
   * `was-paused` if the container was already paused.
   */
  async freeze(
    id: string,
    verb: "pause" | "unpause",
    signal: AbortSignal,
  ): Promise<"was-paused" | void> {
    try {
      await engineCall(this.#engine, "POST", `/containers/${id}/${verb}`, { signal });
    } catch (error) {
      if (!(error instanceof EngineError)) throw error;
      if (ALREADY_PAUSED.test(error.message)) return "was-paused";
      if (error.status !== 404 && !NOTHING_TO_DO.test(error.message)) throw error;
    }
  }

  /**
   * Returns the folder where fleet keeps standby copies, received volume data, and data that was
   * set aside. The folder is in the engine's data directory, like the volumes, so a rename is
   * enough to move data into a volume. The engine ignores this folder.
   */
  async ownFolder(signal: AbortSignal): Promise<string> {
    const { DockerRootDir } = await engineJson<{ DockerRootDir: string }>(
      this.#engine,
      "GET",
      "/info",
      { signal },
    );
    return `${DockerRootDir}/fleet-volumes`;
  }
}

/**
 * True if the volume's data is in the engine's data directory. A volume with driver options keeps
 * its data elsewhere: on another machine, or in a folder that a user chose.
 */
const isLocal = ({ Driver, Options }: EngineVolume) =>
  Driver === "local" && Object.keys(Options ?? {}).length === 0;

const localVolume = ({ Name, Mountpoint, CreatedAt, Labels }: EngineVolume): LocalVolume => ({
  name: Name,
  folder: Mountpoint,
  createdAt: CreatedAt ?? "",
  labels: Labels ?? {},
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
