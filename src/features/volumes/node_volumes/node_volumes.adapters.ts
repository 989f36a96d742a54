/** A node's work on its own volumes and folders: it lists, reads, sends and removes their data. */
import { FleetError } from "@/src/base/errors.ts";
import type { Logger } from "@/src/base/log.ts";
import { dataTitle, isFolder, overlaps } from "@/src/model/data/task_data.ts";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { inPlace, relabel } from "@/src/adapters/docker/relabel.ts";
import { EndedLogs } from "@/src/adapters/lone_sqlite/ended_logs.ts";
import { isAnonymous, type NodeData } from "@/src/model/data/volume.ts";
import { expireAside } from "../set_aside/adapters/entries.ts";
import { noteLastPass } from "../set_aside/adapters/sent_notes.ts";
import { type Ticket, TransferListener } from "../transfer/adapters/transfer_listener.ts";
import { EngineVolumes, type LocalVolume } from "../inventory/adapters/engine_volumes.ts";
import { emptyFolder, mayHaveData, sizeOf } from "../disks/adapters/folders.ts";
import { FrozenContainers } from "../freeze/adapters/frozen_containers.ts";
import { LoneSqliteFiles } from "../freeze/adapters/lone_sqlite_files.ts";
import { type HostWrite, hostWrites } from "../replace/adapters/host_writers.ts";
import type { InnerOwner } from "../jobs/data_calls.model.ts";
import { LocalData } from "../inventory/adapters/local_data.ts";
import { ReceivedData } from "../receive/adapters/received_data.ts";
import type { StartHelper } from "../patch/adapters/agent/helper_process.ts";
import type { Quietly } from "../patch/adapters/agent/hold.ts";
import type { PatchSender } from "../patch/adapters/agent/patch_sender.ts";
import { ConsistentReads, type Quiet, stillUsed } from "../freeze/adapters/consistent_reads.ts";

const RECOVER_TIMEOUT_MS = 2_000;
/** The time for measuring sizes. `GET /fleet/volumes` waits a little longer. */
export const SIZE_TIMEOUT_MS = 10_000;

interface PatchOffer {
  readonly sender: PatchSender;
  /** The id of the other node. */
  readonly to: string;
  /** The names under which it keeps the data, if they are others. */
  readonly as?: readonly string[] | undefined;
  /** Fails unless the node still has the real data. A patch can reach its freeze after hours. */
  readonly checkSource: (signal: AbortSignal) => Promise<void>;
}

export class NodeVolumes {
  /** The Docker Engine's volumes. */
  readonly engine: EngineVolumes;
  /** Finds the path behind a name, and the containers that use it. */
  readonly data: LocalData;
  /** Data that arrives from other nodes or from backups, and replaces this node's data. */
  readonly received: ReceivedData;
  /** Accepts the connections of other nodes that fetch data. */
  readonly listener: TransferListener;
  /** Starts a process that copies or compares files. */
  readonly startHelper: StartHelper;
  readonly #api: EngineApi;
  readonly #frozen: FrozenContainers;
  readonly #reads: ConsistentReads;

  constructor(engine: EngineApi, dataDir: string, logger: Logger, startHelper: StartHelper) {
    this.startHelper = startHelper;
    this.#api = engine;
    this.engine = new EngineVolumes(engine);
    this.data = new LocalData(this.engine, dataDir);
    this.received = new ReceivedData(this.engine, this.data, startHelper, logger.faults);
    this.listener = new TransferListener(logger);
    this.#frozen = new FrozenContainers(this.engine, `${dataDir}/frozen.json`, logger);
    const sqliteFiles = new LoneSqliteFiles(this.engine, new EndedLogs(engine, dataDir, logger));
    this.#reads = new ConsistentReads(engine, this.data, this.#frozen, sqliteFiles);
  }

  /** Unpauses the containers, and finishes the work on folders, that the agent's last run left. */
  async start(): Promise<void> {
    await this.#frozen.thawLeftFrozen();
    // `inPlace` waits until no volume's folder is moved away for new labels. If the engine is not
    // up yet, later calls take both steps.
    const signal = AbortSignal.timeout(RECOVER_TIMEOUT_MS);
    await Promise.allSettled([
      this.received.finishInterruptedRenames(signal),
      inPlace(this.#api, signal),
    ]);
  }

  /** Describes all named volumes, and those of the `folders` that exist. */
  async describe(folders: readonly string[], signal: AbortSignal): Promise<NodeData[]> {
    await this.received.finishInterruptedRenames(signal);
    // `folders` also has the anonymous volumes that tasks have used. While their stack is down,
    // `docker volume prune` would delete them, so `relabel` removes their mark as anonymous.
    for (const name of folders.filter(isAnonymous)) await relabel(this.#api, name).catch(() => {});
    return await this.data.describe(folders, signal);
  }

  async close(): Promise<void> {
    this.listener.close();
    await this.received.earlySeparation.stop();
    await this.#frozen.close();
  }

  /** The ids of the paused containers that fleet has not frozen itself. */
  pausedByPeople(signal: AbortSignal): Promise<string[]> {
    return this.#frozen.pausedByPeople(signal);
  }

  /**
   * Names of the volumes that either are used by a running container or are not empty. Volumes that
   * only point to a person's folder (`o=bind`) are left out.
   */
  async withData(signal: AbortSignal): Promise<string[]> {
    const volumes = (await this.engine.list(signal)).filter(({ isBound }) => !isBound);
    const empty = volumes.filter(({ folder }) => !mayHaveData(folder)).map(({ name }) => name);
    const unused = new Set(empty).difference(await this.engine.inUse(empty, signal));
    return volumes.map(({ name }) => name).filter((name) => !unused.has(name));
  }

  /**
   * The volumes from {@link withData}, and those of the names `more` that exist, with their size on
   * disk. `bytes` is absent if measuring takes too long.
   */
  async sizes(
    signal: AbortSignal,
    more: readonly string[] = [],
  ): Promise<(LocalVolume & { readonly bytes?: number })[]> {
    const names = new Set(await this.withData(signal));
    const volumes = (await this.engine.list(signal)).filter(({ name }) => names.has(name));
    for (const name of more.filter((name) => !names.has(name))) {
      const data = await this.data.find(name, signal).catch(() => undefined);
      if (data) volumes.push(data);
    }
    const limit = AbortSignal.any([signal, AbortSignal.timeout(SIZE_TIMEOUT_MS)]);
    const found = [];
    for (const volume of volumes) {
      const bytes = await sizeOf(volume.folder, limit);
      found.push({ ...volume, ...(bytes === undefined ? {} : { bytes }) });
    }
    return found;
  }

  /**
   * Lets another node fetch these volumes and folders once, with the ticket in the result. `sizes`
   * has the bytes of each name in `use` mode, and is empty otherwise. `strangers` has the names of
   * the containers without a service that use the data.
   * @throws FleetError not-found, conflict, invalid
   */
  async offerAll(
    names: readonly string[],
    quiet: Quiet,
    patch: PatchOffer,
    signal: AbortSignal,
  ): Promise<Ticket & { sizes: number[]; strangers: string[] }> {
    const data = await Promise.all(names.map((name) => this.data.find(name, signal)));
    const users = await this.data.users(data, signal);
    if (quiet === "unused" && users.length > 0) throw stillUsed(names);
    const sizes: number[] = [];
    if (quiet === "use") {
      for (const { folder } of data) sizes.push(await sizeOf(folder, signal) ?? 0);
    }
    const quietly: Quietly = async (work, open) => {
      await patch.checkSource(open);
      await this.readAll(names, quiet, async (folders, limit) => {
        if (folders.every((folder, i) => folder === data[i]!.folder)) return await work(limit);
        throw new FleetError("unavailable", "the data got another path meanwhile: try again");
      }, open);
    };
    const own = await this.engine.ownFolder(signal);
    if (quiet === "unused") {
      for (const [i, name] of names.entries()) await noteLastPass(own, name, data[i]!.folder);
    }
    const parts = data.map(({ folder, labels }) => ({ path: folder, labels }));
    const ticket = await this.listener.admit((connection) =>
      patch.sender.send(connection, { to: patch.to, as: patch.as, own, parts, quiet, quietly })
    );
    const strangers = users.filter(({ isTask }) => !isTask).map(({ name }) => name);
    return { ...ticket, sizes, strangers };
  }

  /** Deletes what moves have set aside, if its time is over and it is not among `needed`. */
  async expireMoved(nowMs: number, needed: readonly string[], signal: AbortSignal): Promise<void> {
    const isSpare = (name: string) => !needed.some((other) => overlaps(name, other));
    await expireAside(await this.engine.ownFolder(signal), nowMs, isSpare);
  }

  /** Deletes the data that abandoned jobs have left behind, if its time is over. */
  async expire(nowMs: number, signal: AbortSignal): Promise<void> {
    await this.received.replacer.expire(nowMs);
    // An engine that does not answer is reported elsewhere, so the error is ignored here.
    const ownFolder = await this.engine.ownFolder(signal).catch(() => undefined);
    if (ownFolder !== undefined) await expireAside(ownFolder, nowMs);
  }

  /** The name of a container that uses some of the data, and that the cluster cannot stop. */
  async findStranger(
    names: readonly string[],
    signal: AbortSignal,
    spared?: readonly string[],
  ): Promise<string | undefined> {
    const located = await Promise.all(names.map((name) => this.data.locate(name, signal)));
    const data = located.flatMap((volume) => volume ?? []);
    const users = data.length > 0 ? await this.data.users(data, signal, spared) : [];
    return users.find(({ isTask }) => !isTask)?.name;
  }

  /** See {@link LocalData.innerOwner}. */
  async findInnerOwner(
    names: readonly string[],
    signal: AbortSignal,
  ): Promise<InnerOwner | undefined> {
    const located = await Promise.all(names.map((name) => this.data.locate(name, signal)));
    return await this.data.innerOwner(located.flatMap((volume) => volume ?? []), signal);
  }

  /**
   * @throws FleetError conflict if the volume is used by a container that the cluster cannot stop
   */
  async refuseStrangers(
    name: string,
    signal: AbortSignal,
    spared?: readonly string[],
  ): Promise<void> {
    const stranger = await this.findStranger([name], signal, spared);
    if (stranger === undefined) return;
    throw new FleetError(
      "conflict",
      `container ${stranger}, which belongs to no service, uses ${dataTitle(name)}: stop it first`,
    );
  }

  /** Finds the programs outside containers that have a file of the data open for writing. */
  async hostWrites(names: readonly string[], signal: AbortSignal): Promise<HostWrite[]> {
    const data = await Promise.all(names.map((name) => this.data.locate(name, signal)));
    return await hostWrites(this.engine, data.flatMap((found) => found ?? []), signal);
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
    return await this.readAll([name], quiet, ([folder], limit) => work(folder!, limit), signal);
  }

  /** Like {@link read}, for several names at one moment. See {@link ConsistentReads.readAll}. */
  readAll<T>(
    names: readonly string[],
    quiet: Quiet,
    work: (folders: string[], signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    return this.#reads.readAll(names, quiet, work, signal);
  }

  /** See {@link ConsistentReads.fingerprint}. */
  fingerprint(names: readonly string[], signal: AbortSignal): Promise<string | undefined> {
    return this.#reads.fingerprint(names, signal);
  }

  /** Adds labels to a volume, unless a container other than an ended task refers to it. */
  label(name: string, add: LocalVolume["labels"]): Promise<void> {
    return relabel(this.#api, name, { add, removesTasks: true });
  }

  /**
   * Removes a volume with its data. If a stopped container still refers to the volume, the volume
   * is only emptied.
   * @throws FleetError conflict while a running container uses it
   */
  async remove(name: string, signal: AbortSignal): Promise<void> {
    if (isFolder(name)) {
      throw new FleetError("invalid", `fleet deletes no folder: remove ${name} on its node`);
    }
    const volume = await this.engine.find(name, signal);
    if (!volume) throw new FleetError("not-found", `volume ${name} not found`);
    if ((await this.engine.inUse([name], signal)).has(name)) {
      throw new FleetError("conflict", `a container uses volume ${name} on this node`);
    }
    const isRemoved = await this.engine.remove(name, signal);
    // The folder behind a volume with `o=bind` belongs to a person.
    if (!isRemoved && !volume.isBound) await emptyFolder(volume.folder);
  }
}
