/**
 * Lists the mounted paths of running containers that depend on a server, such as a NAS. The agent
 * regularly checks that these servers still answer.
 */
import { ContainerSieve } from "@/src/adapters/docker/container_lists.ts";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import type { ListedContainer } from "@/src/adapters/docker/inspection.ts";
import { isDataName } from "@/src/model/data/task_data.ts";
import {
  hasServer,
  type MountPoint,
  mountsInside,
  readMounts,
} from "../../disks/adapters/mounts.ts";
import { mountsOf } from "../../disks/adapters/silent_mounts.ts";

export class ServedPaths {
  readonly #engine: EngineApi;
  /**
   * The sieve lists the containers that use a server, and remembers the others, so that they are
   * not examined again. It is valid while the network and FUSE mounts are those of `mountIds`.
   */
  #last: { readonly mountIds: string; readonly sieve: ContainerSieve } | undefined;

  constructor(engine: EngineApi) {
    this.#engine = engine;
  }

  /** The mounted paths of those running containers that use a mount with a server. */
  async list(signal: AbortSignal): Promise<string[]> {
    const mounts = readMounts();
    const served = mounts.filter(({ type }) => hasServer(type));
    if (served.length === 0) return [];
    const mountIds = served.map(({ id, path }) => `${id} ${path}`).join();
    if (this.#last?.mountIds !== mountIds) {
      const usesServer = async (container: ListedContainer): Promise<boolean> =>
        (await mountsOf(pathsOf(container, served), mounts)).length > 0;
      this.#last = { mountIds, sieve: new ContainerSieve(this.#engine, usesServer) };
    }
    const users = await this.#last.sieve.list({ all: false }, signal);
    return users.flatMap((container) => pathsOf(container, served));
  }
}

/** The host's paths that the container mounts, and the `served` mounts inside them. */
function pathsOf({ Mounts }: ListedContainer, served: MountPoint[]): string[] {
  return (Mounts ?? []).map(({ Source = "" }) => Source).filter(isDataName)
    .flatMap((source) => [source, ...mountsInside(served, source).map(({ path }) => path)]);
}
