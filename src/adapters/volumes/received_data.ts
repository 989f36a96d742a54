import { dirname } from "node:path";
import { close } from "../../base/duplex.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import { NewestWins } from "../../base/newest_wins.ts";
import { gigabytes } from "../../base/quantities.ts";
import { disk } from "../health/machine.ts";
import { connectWithTicket } from "./door.ts";
import type { Ticket } from "./door.ts";
import type { EngineVolumes, LocalVolume } from "./engine_volumes.ts";
import {
  exists,
  firstFolder,
  flush,
  isEmpty,
  move,
  namesIn,
  removeTree,
  sizeOf,
} from "./folders.ts";
import { receiveFolder } from "./rsync.ts";

/** Disk space that must remain free after a transfer. */
const SPARE_BYTES = 256 * 1024 * 1024;
/**
 * Before a transfer, this node may measure how much of the volume's data it already has. This is
 * the timeout for measuring. It is short, because the transfer's ticket expires soon.
 */
const HELD_TIMEOUT_MS = 10_000;
/**
 * Timeout for measuring volume sizes; slightly shorter than the timeout of `GET /fleet/volumes`.
 */
export const SIZE_TIMEOUT_MS = 10_000;

/** The operating system's error text for a full disk, which appears in rsync's output. */
const DISK_FULL = "No space left on device";

/**
 * Where received data is stored: `incoming` is for moves and restores, and `copies` is for standby
 * copies, which are used if the node with the data is lost.
 */
export type Store = "incoming" | "copies";

const MARKERS = ["adopted", "separate"] as const;

/**
 * The path of a marker: an empty file beside the folder `place`. The marker's presence records a
 * fact about the received data. Volume names cannot contain `@`, so a marker never collides with a
 * volume's folder.
 */
const marker = (place: string, kind: typeof MARKERS[number]): string => `${place}@${kind}`;

export interface Fetch {
  readonly name: string;
  readonly store: Store;
  readonly address: string;
  readonly ticket: Ticket;
  /** Size of the data, used to check for enough free space first; 0 if it was not measured. */
  readonly bytes: number;
  readonly holes: boolean;
  /** True if this node's standby copy of the volume is an older version of the incoming data. */
  readonly continues: boolean;
  /**
   * True if this node's standby copy is safe to delete, because its source node still has the data.
   */
  readonly isSpare?: boolean;
  /** True for the first pass of a transfer. A move copies the volume in several passes. */
  readonly first: boolean;
  /** Whether to only compare the received data with the sender's, without changing anything. */
  readonly compare: boolean;
}

/**
 * The volume data that this node keeps beside the engine's volumes: incoming moves and restores,
 * standby copies, and old data that was set aside.
 */
export class ReceivedData {
  readonly #engine: EngineVolumes;
  readonly #receiving = new NewestWins();

  constructor(engine: EngineVolumes) {
    this.#engine = engine;
  }

  /**
   * Receives a volume's data from a backup. `work` gets an empty folder, and must create one
   * subfolder with the data in it. {@link adopt} then moves this data into the volume. `bytes` is
   * the minimum space that the data needs. Returns the data's size on disk.
   * @throws FleetError unavailable without enough space
   */
  async fill(
    name: string,
    bytes: number,
    work: (folder: string, signal: AbortSignal) => Promise<void>,
    caller: AbortSignal,
  ): Promise<number> {
    return await this.#alone(name, "incoming", caller, async (signal) => {
      await removeTree(await this.#place("incoming", name, signal));
      const place = await this.#place("incoming", name, signal);
      await Deno.remove(marker(place, "adopted")).catch(() => {});
      try {
        await this.#checkSpace(name, place, bytes);
        const folder = await Deno.makeTempDir({ dir: place, prefix: "restored-" });
        await work(folder, signal);
        const [first] = [...Deno.readDirSync(folder)];
        if (!first) throw new FleetError("unavailable", `the backup of volume ${name} is empty`);
        await Deno.writeTextFile(marker(place, "separate"), "");
        await Deno.rename(`${folder}/${first.name}`, `${place}/next`);
        return await sizeOf(`${place}/next`, signal) ?? 0;
      } catch (error) {
        // Free the space, because the disk may be full. The next attempt starts from the beginning
        // anyway.
        await removeTree(place);
        throw error;
      }
    });
  }

  /**
   * Gets a volume's data from another node. Resumes an interrupted transfer, if there is one.
   * @throws FleetError unavailable if there is too little space to start, or if the transfer fails;
   * invalid if the disk fills up during the transfer
   */
  async fetch(
    request: Fetch,
    onBytes: (count: number) => void,
    caller: AbortSignal,
  ): Promise<void> {
    const { name, store, address, ticket, bytes, holes, first, compare, continues } = request;
    await this.#alone(name, store, caller, async (signal) => {
      const place = await this.#place(store, name, signal);
      await Deno.remove(marker(place, "adopted")).catch(() => {});
      if (store === "copies" && first) await this.#beginCopy(place, request, signal);
      if (store === "incoming" && !compare) await this.#beginMove(place, continues);
      if (bytes > 0) await this.#checkSpace(name, place, bytes);
      const connection = await connectWithTicket(address, ticket);
      try {
        const copy = `${await this.#place("copies", name, signal)}/current`;
        const like = compare || !continues ? undefined : firstFolder(copy);
        const folder = `${place}/next`;
        await receiveFolder(connection, { folder, like, compare, holes, onBytes, signal });
      } catch (error) {
        if (!messageOf(error).includes(DISK_FULL)) throw error;
        // Delete the partial data, so that the node's other services have disk space again. Throw
        // an error of the kind `invalid`, which is not retried: a retry would only fill the disk
        // again.
        await removeTree(`${place}/next`);
        throw new FleetError(
          "invalid",
          `the disk is full: volume ${name} does not fit on this node`,
        );
      } finally {
        close(connection);
      }
    });
  }

  /**
   * Prepares to receive a standby copy in the folder `next`. If an earlier copy exists in the
   * folder `current`, a leftover `next` is removed first: its files are hard links into `current`,
   * so writing to them would damage the earlier copy.
   *
   * If `continues` is false, `current` is unrelated to the incoming data and must go. It is deleted
   * if another node also has its data (`isSpare`), and set aside otherwise.
   */
  async #beginCopy(
    place: string,
    { name, continues, isSpare = false }: Fetch,
    signal: AbortSignal,
  ): Promise<void> {
    if (!exists(`${place}/current`)) return;
    await removeTree(`${place}/next`);
    if (continues) return;
    if (isSpare) await removeTree(`${place}/current`);
    else await this.#setAside(name, `${place}/current`, signal);
  }

  /**
   * Prepares to receive a volume that moves to this node. If `continues` is true, this node's
   * standby copy is an older version of the same data, and unchanged files are hard-linked from the
   * copy.
   *
   * Otherwise the received data must not share files with the copy. The marker `separate`
   * records that no files are shared. If the marker is missing, data left by an interrupted
   * transfer may contain hard links to the copy, so that data is removed first.
   */
  async #beginMove(place: string, continues: boolean): Promise<void> {
    const separate = marker(place, "separate");
    if (continues) return await Deno.remove(separate).catch(() => {});
    if (exists(separate)) return;
    await removeTree(`${place}/next`);
    await Deno.writeTextFile(separate, "");
  }

  async #setAside(name: string, folder: string, signal: AbortSignal): Promise<void> {
    const aside = await this.#place("aside", `${name}@${new Date().toISOString()}`, signal);
    await move(folder, `${aside}/data`);
  }

  /** Replaces the current copy with the received data. */
  async keep(name: string, signal: AbortSignal): Promise<void> {
    const place = await this.#place("copies", name, signal);
    await flush(`${place}/next`);
    await removeTree(`${place}/old`);
    if (exists(`${place}/current`)) await Deno.rename(`${place}/current`, `${place}/old`);
    await Deno.rename(`${place}/next`, `${place}/current`);
    await removeTree(`${place}/old`);
  }

  /**
   * Replaces the volume's data on this node with the received data. The old data is set aside. Safe
   * to retry after an interruption.
   * @throws FleetError conflict while a container uses the volume; not-found without received data
   */
  async adopt(
    name: string,
    store: Store,
    labels: LocalVolume["labels"],
    signal: AbortSignal,
  ): Promise<void> {
    await this.#alone(name, store, signal, async () => {
      const place = await this.#place(store, name, signal);
      const from = store === "copies"
        ? firstFolder(`${place}/current`, `${place}/old`)
        : firstFolder(`${place}/next`);
      const { folder } = await this.#engine.ensure(name, labels, signal);
      if (from === undefined) {
        // An earlier call adopted the data, but the leader did not get the answer and asks again.
        if (exists(marker(place, "adopted"))) return;
        throw new FleetError("not-found", `this node has received no data of volume ${name}`);
      }
      if ((await this.#engine.inUse(signal)).has(name)) {
        throw new FleetError("conflict", `a container uses volume ${name} on this node`);
      }
      if (store === "incoming") {
        await this.#endCopy(name, exists(marker(place, "separate")), signal);
      }
      const aside = exists(folder) && !isEmpty(folder)
        ? await this.#place("aside", `${name}@${new Date().toISOString()}`, signal)
        : undefined;
      // The remaining steps must not be cancellable or depend on the engine: an interruption could
      // leave the volume without its data.
      await Deno.writeTextFile(marker(place, "adopted"), "");
      if (aside !== undefined) await move(folder, `${aside}/data`);
      else if (exists(folder)) await Deno.remove(folder);
      await move(from, folder);
      await removeTree(place);
      await Deno.remove(marker(place, "separate")).catch(() => {});
    });
  }

  /**
   * Removes this node's standby copy before received data replaces the volume's data.
   *
   * If the copy is an older version of the received data, the two share hard-linked files. The copy
   * is deleted, because writes to the volume would change it too. If the copy is unrelated
   * (`isOther`), it is set aside instead, because it may be the last copy of its data.
   */
  async #endCopy(name: string, isOther: boolean, signal: AbortSignal): Promise<void> {
    const place = await this.#place("copies", name, signal);
    const copy = firstFolder(`${place}/current`, `${place}/old`);
    if (isOther && copy !== undefined) await this.#setAside(name, copy, signal);
    await removeTree(place);
  }

  /**
   * Ensures that only one operation at a time works on a volume's received data. A new call cancels
   * the running operation. Calls overlap when a new leader takes over the previous leader's work,
   * and the new leader's call must win.
   */
  async #alone<T>(
    name: string,
    store: Store,
    signal: AbortSignal,
    act: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    return await this.#receiving.run(`${store} ${name}`, signal, act);
  }

  /** Removes the volume's data from `store`: either a copy, or an unfinished transfer. */
  async drop(name: string, store: Store, signal: AbortSignal): Promise<void> {
    await removeTree(await this.#place(store, name, signal));
  }

  /**
   * Lists leftover volume data with its size. The id is `NAME@TIME` for data that was set aside,
   * and `NAME@unfinished` for the data of an interrupted transfer.
   */
  async aside(signal: AbortSignal): Promise<{ readonly id: string; readonly bytes: number }[]> {
    const own = await this.#engine.ownFolder(signal);
    const found = namesIn(`${own}/aside`).map((id) => ({ id, folder: `${own}/aside/${id}` }));
    for (const { name, folder } of this.#unfinished(own)) {
      found.push({ id: `${name}@unfinished`, folder });
    }
    const limit = AbortSignal.any([signal, AbortSignal.timeout(SIZE_TIMEOUT_MS)]);
    const sized = [];
    for (const { id, folder } of found) {
      sized.push({ id, bytes: await sizeOf(folder, limit) ?? 0 });
    }
    return sized.sort((a, b) => a.id < b.id ? -1 : 1);
  }

  async removeAside(signal: AbortSignal): Promise<void> {
    const own = await this.#engine.ownFolder(signal);
    await removeTree(`${own}/aside`);
    for (const { folder } of this.#unfinished(own)) await removeTree(folder);
  }

  /** Lists the data left on this node by an interrupted move, restore or initial copy. */
  #unfinished(own: string): { readonly name: string; readonly folder: string }[] {
    const foldersOf = (store: Store) =>
      namesIn(`${own}/${store}`).filter((name) => !this.#receiving.isRunning(`${store} ${name}`))
        .map((name) => ({ name, folder: `${own}/${store}/${name}` }));
    return [
      ...foldersOf("incoming").filter(({ folder }) => !isEmpty(folder)),
      // List an unfinished copy only if this node has no complete copy of the volume. If a complete
      // copy exists, the next transfer replaces the unfinished data anyway.
      ...foldersOf("copies").filter(({ folder }) =>
        exists(`${folder}/next`) && !firstFolder(`${folder}/current`, `${folder}/old`)
      ),
    ];
  }

  async #place(store: Store | "aside", name: string, signal: AbortSignal): Promise<string> {
    const folder = `${await this.#engine.ownFolder(signal)}/${store}/${name}`;
    await Deno.mkdir(folder, { recursive: true, mode: 0o700 });
    for (const kind of MARKERS) {
      // Older agents put a dot before the marker's name.
      const old = await Deno.lstat(`${folder}.${kind}`).catch(() => undefined);
      if (old?.isFile) await Deno.rename(`${folder}.${kind}`, marker(folder, kind)).catch(() => {});
    }
    return folder;
  }

  async #checkSpace(name: string, place: string, bytes: number): Promise<void> {
    const { free } = disk(place);
    if (bytes + SPARE_BYTES <= free) return;
    // Files that this node already has need no more space: they are linked, not sent.
    const copy = `${dirname(dirname(place))}/copies/${name}/current`;
    const limit = AbortSignal.timeout(HELD_TIMEOUT_MS);
    const has = Math.max(await sizeOf(`${place}/next`, limit) ?? 0, await sizeOf(copy, limit) ?? 0);
    if (bytes - has + SPARE_BYTES <= free) return;
    throw new FleetError(
      "unavailable",
      `volume ${name} has ${gigabytes(bytes)}, and this node has only ${gigabytes(free)} free`,
    );
  }
}
