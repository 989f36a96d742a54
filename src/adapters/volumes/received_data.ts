import { basename, dirname } from "node:path";
import { close } from "../../base/duplex.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import { NewestWins } from "../../base/newest_wins.ts";
import { gigabytes } from "../../base/quantities.ts";
import { dataTitle } from "../../model/task_data.ts";
import { disk } from "../health/machine.ts";
import { listAside, removeAside, replaceData } from "./aside.ts";
import type { Aside } from "./aside.ts";
import { connectWithTicket } from "./door.ts";
import type { Ticket } from "./door.ts";
import type { EngineVolumes, LocalVolume } from "./engine_volumes.ts";
import {
  copyTree,
  exists,
  firstFolder,
  flush,
  isEmpty,
  namesIn,
  removeTree,
  sizeOf,
} from "./folders.ts";
import {
  copyNote,
  currentCopy,
  finishKeeping,
  keepCopies,
  removeCopy,
  setCopyAside,
} from "./kept_copies.ts";
import type { LocalData } from "./local_data.ts";
import { contentOf, keyOf, nameOfKey, readNote, storeAs } from "./own_folder.ts";
import { receiveFolder } from "./rsync.ts";
import { checkReplaceable, finishSwaps, stage } from "./swap.ts";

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

const ownOf = (place: string): string => dirname(dirname(place));

const nothingReceived = (name: string): FleetError =>
  new FleetError("not-found", `this node has received no data of ${dataTitle(name)}`);

type Leftover = Omit<Aside, "kind"> & { readonly kind?: Aside["kind"] | "previous" | "unfinished" };
export type ListedAside = Pick<Leftover, "id" | "kind" | "until"> & { readonly bytes: number };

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
  readonly #data: LocalData;
  readonly #receiving = new NewestWins();

  constructor(engine: EngineVolumes, data: LocalData) {
    this.#engine = engine;
    this.#data = data;
  }

  /**
   * Receives a volume's data from a backup. `work` gets an empty folder, and must create one
   * entry in it: the data's folder, or its single file. {@link adopt} then moves this data into the volume. `bytes` is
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
      await this.#data.locate(name, signal);
      await removeTree(await this.#place("incoming", name, signal));
      const place = await this.#place("incoming", name, signal);
      await Deno.remove(marker(place, "adopted")).catch(() => {});
      try {
        await this.#checkSpace(name, place, bytes);
        const folder = await Deno.makeTempDir({ dir: place, prefix: "restored-" });
        await work(folder, signal);
        const [first] = [...Deno.readDirSync(folder)];
        if (!first) {
          throw new FleetError("unavailable", `the backup of ${dataTitle(name)} is empty`);
        }
        await Deno.writeTextFile(marker(place, "separate"), "");
        storeAs(`${folder}/${first.name}`, `${place}/next`);
        await flush(place);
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
   * Like {@link fill}, from data that {@link aside} lists as `id`. That data stays as it is.
   * @throws FleetError not-found
   */
  async fillFromAside(name: string, id: string, caller: AbortSignal): Promise<number> {
    const find = async () => {
      const found = this.#leftovers(await this.#own(caller)).find((each) => each.id === id);
      if (found && found.kind !== "unfinished") return found.path;
      throw new FleetError("not-found", `this node does not have ${id}: see fleet volume ls`);
    };
    const path = await find();
    return await this.fill(name, await sizeOf(path, caller) ?? 0, async (folder) => {
      await copyTree(path, `${folder}/${basename(path)}`);
      // A newer copy may have replaced the previous copy meanwhile.
      await find();
    }, caller);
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
    if (isSpare) await removeCopy(place);
    else await setCopyAside(ownOf(place), name, place);
    await this.#place("copies", name, signal);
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

  /** Replaces the current copy with the received data. */
  async keep(name: string, caller: AbortSignal): Promise<void> {
    await this.#alone(name, "copies", caller, async (signal) => {
      const place = await this.#place("copies", name, signal);
      if (!exists(`${place}/next`)) throw nothingReceived(name);
      await keepCopies(ownOf(place), [{ name, place, facts: { at: new Date().toISOString() } }]);
    });
  }

  /**
   * Replaces the data on this node with the received data. The old data is set aside as
   * `NAME@at`. Safe to retry after an interruption.
   * @throws FleetError conflict while a container uses the data; not-found without received data
   */
  async adopt(
    name: string,
    store: Store,
    labels: LocalVolume["labels"],
    signal: AbortSignal,
    at: string = new Date().toISOString(),
  ): Promise<void> {
    await this.#alone(name, store, signal, async () => {
      const place = await this.#place(store, name, signal);
      const own = ownOf(place);
      const receipt = { path: marker(place, "adopted"), value: at };
      const tree = store === "copies" ? currentCopy(place) : firstFolder(`${place}/next`);
      // An earlier call adopted the data, but the leader did not get the answer and asks again.
      const isDone = exists(receipt.path) && (!tree || readNote(receipt.path) !== undefined);
      if (isDone) return await removeCopy(place);
      if (tree === undefined) throw nothingReceived(name);
      if (!await this.#data.locate(name, signal)) {
        await this.#engine.ensure(name, { ...copyNote(place).current?.labels, ...labels }, signal);
      }
      const data = (await this.#data.locate(name, signal))!;
      await this.#data.checkUnused(data, signal);
      checkReplaceable(data.folder);
      const staged = await stage(contentOf(tree, name), data.folder, store);
      try {
        await flush(place);
        if (store === "incoming") await this.#endCopy(name, place, signal);
        // Staging can take long. Meanwhile the work may have been cancelled, and a task started.
        await this.#data.checkUnused(data, signal);
        signal.throwIfAborted();
      } catch (error) {
        if (!staged.startsWith(place)) await removeTree(staged);
        throw error;
      }
      const note = { labels: data.labels };
      await replaceData(own, { name, at, note, path: data.folder, staged, receipt });
      await removeCopy(place);
      await Deno.remove(marker(place, "separate")).catch(() => {});
    });
  }

  /** Whether the last {@link adopt} of incoming data had this `at`, and has ended. */
  async isAdopted(name: string, at: string, signal: AbortSignal): Promise<boolean> {
    return readNote(marker(await this.#place("incoming", name, signal), "adopted")) === at;
  }

  /**
   * Removes this node's standby copy before the data in `incoming` replaces the volume's data.
   *
   * If the copy is an older version of the received data, the two share hard-linked files. The copy
   * is deleted, because writes to the volume would change it too. If the copy is unrelated, it is
   * set aside instead, because it may be the last copy of its data.
   */
  async #endCopy(name: string, incoming: string, signal: AbortSignal): Promise<void> {
    await this.drop(name, "copies", signal, exists(marker(incoming, "separate")));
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

  /**
   * Removes the data from `store`: either a copy, or an unfinished transfer. A copy that `isLast`
   * is set aside instead.
   */
  async drop(name: string, store: Store, caller: AbortSignal, isLast = false): Promise<void> {
    await this.#alone(name, store, caller, async (signal) => {
      const place = await this.#place(store, name, signal);
      await (isLast ? setCopyAside(ownOf(place), name, place) : removeCopy(place));
    });
  }

  /**
   * Lists leftover data with its size. The id is `NAME@TIME` for data that was set aside and for a
   * previous copy, and `NAME@unfinished` for the data of an interrupted transfer.
   */
  async aside(signal: AbortSignal): Promise<ListedAside[]> {
    const limit = AbortSignal.any([signal, AbortSignal.timeout(SIZE_TIMEOUT_MS)]);
    const sized = [];
    for (const { id, path, kind, until } of this.#leftovers(await this.#own(signal))) {
      const bytes = await sizeOf(path, limit) ?? 0;
      sized.push({ id, bytes, ...(kind ? { kind } : {}), ...(until ? { until } : {}) });
    }
    return sized.sort((a, b) => a.id < b.id ? -1 : 1);
  }

  /** Deletes the leftovers with these ids, or all except previous copies. Returns their ids. */
  async removeAside(signal: AbortSignal, ids?: readonly string[]): Promise<string[]> {
    const own = await this.#own(signal);
    const all = this.#leftovers(own).filter(({ kind }) => ids || kind !== "previous");
    const removed = [];
    for (const id of ids ?? all.map(({ id }) => id)) {
      // Look again each time, because a transfer may have begun meanwhile.
      const found = this.#leftovers(own).find((each) => each.id === id);
      if (!found || this.#receiving.isRunning(`incoming ${found.name}`)) continue;
      await (found.kind === "unfinished" || found.kind === "previous"
        ? removeCopy(found.path)
        : removeAside(found));
      removed.push(id);
    }
    return removed;
  }

  #leftovers(own: string): Leftover[] {
    const placesOf = (store: Store) =>
      namesIn(`${own}/${store}`).filter((key) => !key.includes("@") && key !== ".draft")
        .map((key) => ({ name: nameOfKey(own, key), path: `${own}/${store}/${key}`, store }));
    const unfinished = [
      ...placesOf("incoming").filter(({ path }) => !isEmpty(path)),
      // If a complete copy exists, the next transfer replaces the unfinished data anyway.
      ...placesOf("copies").filter(({ path }) => exists(`${path}/next`) && !currentCopy(path)),
    ].filter(({ name, store }) => !this.#receiving.isRunning(`${store} ${name}`));
    return [
      ...listAside(own),
      ...unfinished.map(({ name, path }): Leftover => (
        { id: `${name}@unfinished`, name, path, trees: [], kind: "unfinished" }
      )),
      ...placesOf("copies").flatMap(({ name, path: place }): Leftover[] => {
        const { at } = copyNote(place).previous ?? {};
        if (at === undefined || !exists(`${place}/previous`)) return [];
        const path = contentOf(`${place}/previous`, name);
        return [{ id: `${name}@${at}`, name, path, trees: [], kind: "previous" }];
      }),
    ];
  }

  /** Finishes the renames that a kill or a power cut has interrupted. */
  async recover(signal: AbortSignal): Promise<void> {
    await this.#own(signal);
  }

  async #own(signal: AbortSignal): Promise<string> {
    const own = await this.#engine.ownFolder(signal);
    finishKeeping(own);
    finishSwaps(own);
    return own;
  }

  async #place(store: Store, name: string, signal: AbortSignal): Promise<string> {
    const own = await this.#own(signal);
    const folder = `${own}/${store}/${keyOf(own, name)}`;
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
    const copy = `${ownOf(place)}/copies/${basename(place)}/current`;
    const limit = AbortSignal.timeout(HELD_TIMEOUT_MS);
    const has = Math.max(await sizeOf(`${place}/next`, limit) ?? 0, await sizeOf(copy, limit) ?? 0);
    if (bytes - has + SPARE_BYTES <= free) return;
    throw new FleetError(
      "unavailable",
      `${dataTitle(name)} has ${gigabytes(bytes)}, and this node has only ${gigabytes(free)} free`,
    );
  }
}
