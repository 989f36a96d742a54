import { FleetError } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import type { EngineApi } from "../docker/engine.ts";
import { VolumeDoor } from "./door.ts";
import type { Ticket } from "./door.ts";
import { checkFolder, EngineVolumes } from "./engine_volumes.ts";
import type { LocalVolume } from "./engine_volumes.ts";
import { flush, hasHoles, isEmpty, sizeOf } from "./folders.ts";
import { FrozenContainers } from "./frozen.ts";
import { ReceivedData, SIZE_TIMEOUT_MS } from "./received_data.ts";
import { sendFolder } from "./rsync.ts";

/** How long a volume's containers may stay frozen (paused) while its last changes are copied. */
const MAX_FROZEN_MS = 30_000;

/**
 * Says what happens to a volume's containers while its data is read. With `use`, they keep running.
 * With `freeze`, they are paused. With `unused`, the read is refused if a running container uses
 * the volume.
 */
export type Quiet = "use" | "freeze" | "unused";

/** The sending node's description of a volume that it offers for transfer. */
interface Offer {
  readonly bytes: number;
  /** Whether any file is sparse (has holes). Also true if the files were not checked. */
  readonly holes: boolean;
  readonly labels: LocalVolume["labels"];
  /** Names of containers that use the volume and belong to no task. */
  readonly strangers: readonly string[];
}

/** Lists, reads, sends and removes the data of this node's volumes. */
export class NodeVolumes {
  readonly engine: EngineVolumes;
  readonly received: ReceivedData;
  readonly #door: VolumeDoor;
  readonly #frozen: FrozenContainers;

  constructor(engine: EngineApi, dataDir: string, logger: Logger) {
    this.engine = new EngineVolumes(engine);
    this.received = new ReceivedData(this.engine);
    this.#door = new VolumeDoor(logger);
    this.#frozen = new FrozenContainers(this.engine, `${dataDir}/frozen.json`, logger);
  }

  async start(): Promise<void> {
    await this.#frozen.recover();
  }

  async close(): Promise<void> {
    this.#door.close();
    await this.#frozen.close();
  }

  /** Names of the volumes that either are used by a running container or are not empty. */
  async withData(signal: AbortSignal): Promise<string[]> {
    const [volumes, users] = await Promise.all([
      this.engine.list(signal),
      this.engine.inUse(signal),
    ]);
    return volumes.filter(({ name, folder }) => users.has(name) || !isEmpty(folder))
      .map(({ name }) => name);
  }

  /**
   * The volumes from {@link withData}, with their size on disk. `bytes` is absent if measuring
   * takes too long.
   */
  async sizes(signal: AbortSignal): Promise<(LocalVolume & { readonly bytes?: number })[]> {
    const names = new Set(await this.withData(signal));
    const volumes = (await this.engine.list(signal)).filter(({ name }) => names.has(name));
    const limit = AbortSignal.any([signal, AbortSignal.timeout(SIZE_TIMEOUT_MS)]);
    const found = [];
    for (const volume of volumes) {
      const bytes = await sizeOf(volume.folder, limit);
      found.push({ ...volume, ...(bytes === undefined ? {} : { bytes }) });
    }
    return found;
  }

  /**
   * Offers a volume's data for one transfer.
   * @throws FleetError not-found, conflict, unavailable
   */
  async offer(
    name: string,
    quiet: Quiet,
    signal: AbortSignal,
  ): Promise<Ticket & Offer> {
    const volume = await this.#find(name, signal);
    const users = (await this.engine.inUse(signal)).get(name) ?? [];
    if (quiet === "unused" && users.length > 0) {
      throw new FleetError("conflict", `a container still uses volume ${name}`);
    }
    // Measure the volume only in `use` mode, where its tasks keep running. In the other modes,
    // measuring would lengthen the tasks' downtime.
    const [bytes, holes] = quiet === "use"
      ? await Promise.all([sizeOf(volume.folder, signal), hasHoles(volume.folder, signal)])
      : [0, true];
    const ticket = this.#door.admit(async (connection) => {
      if (quiet !== "freeze") return await sendFolder(connection, volume.folder, never());
      await this.#frozen.during(
        users,
        () => sendFolder(connection, volume.folder, AbortSignal.timeout(MAX_FROZEN_MS)),
      );
    });
    const strangers = await this.engine.strangers(name, signal);
    return { ...ticket, bytes: bytes ?? 0, holes, labels: volume.labels, strangers };
  }

  /**
   * @throws FleetError conflict if the volume is used by a container that the cluster cannot stop
   */
  async refuseStrangers(name: string, signal: AbortSignal): Promise<void> {
    const [stranger] = await this.engine.strangers(name, signal);
    if (stranger === undefined) return;
    throw new FleetError(
      "conflict",
      `container ${stranger}, which belongs to no service, uses volume ${name}: stop it first`,
    );
  }

  /**
   * Runs `work` on a volume's folder. The `quiet` mode says what happens to the volume's containers
   * in the meantime.
   * @throws FleetError not-found, conflict; timeout if containers were paused for too long
   */
  async read<T>(
    name: string,
    quiet: Quiet,
    work: (folder: string, signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const { folder } = await this.#find(name, signal);
    const users = (await this.engine.inUse(signal)).get(name) ?? [];
    if (quiet === "unused" && users.length > 0) {
      throw new FleetError("conflict", `a container still uses volume ${name}`);
    }
    if (quiet !== "freeze" || users.length === 0) return await work(folder, signal);
    return await this.#frozen.during(
      users,
      () => work(folder, AbortSignal.any([signal, AbortSignal.timeout(MAX_FROZEN_MS)])),
    );
  }

  /** Flushes the volume's data to disk. */
  async flush(name: string, signal: AbortSignal): Promise<void> {
    await flush((await this.#find(name, signal)).folder);
  }

  /**
   * Removes a volume with its data. If a stopped container still refers to the volume, the volume
   * is only emptied.
   * @throws FleetError conflict while a running container uses it
   */
  async remove(name: string, signal: AbortSignal): Promise<void> {
    const volume = await this.engine.find(name, signal);
    if (!volume) throw new FleetError("not-found", `volume ${name} not found`);
    if ((await this.engine.inUse(signal)).has(name)) {
      throw new FleetError("conflict", `a container uses volume ${name} on this node`);
    }
    if (await this.engine.remove(name, signal)) return;
    const args = [volume.folder, "-mindepth", "1", "-delete"];
    await new Deno.Command("find", { args, stderr: "null" }).output();
  }

  async #find(name: string, signal: AbortSignal): Promise<LocalVolume> {
    const volume = await this.engine.find(name, signal);
    if (!volume) throw new FleetError("not-found", `this node has no volume ${name}`);
    checkFolder(volume);
    return volume;
  }
}

const never = (): AbortSignal => new AbortController().signal;
