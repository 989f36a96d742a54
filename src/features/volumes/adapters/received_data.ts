import { basename } from "node:path";
import { close } from "../../../base/duplex.ts";
import { FleetError } from "../../../base/errors.ts";
import { NewestWins } from "../../../base/newest_wins.ts";
import { dataTitle } from "../../../model/task_data.ts";
import { expireAside, replaceData } from "./aside.ts";
import { Channel } from "./channel.ts";
import { connectWithTicket } from "./door.ts";
import type { EngineVolumes, LocalVolume } from "./engine_volumes.ts";
import {
  copyTree,
  discardTree,
  exists,
  firstFolder,
  flush,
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
import { listLeftovers, removeLeftover } from "./leftovers.ts";
import type { Leftover } from "./leftovers.ts";
import type { LocalData } from "./local_data.ts";
import { forgetSent } from "./moved_away.ts";
import { contentOf, keyOf, readNote, storeAs } from "./own_folder.ts";
import { pullData } from "./pulling.ts";
import type { Landing } from "./pulling.ts";
import { beginCopy, beginMove, marker, MARKERS, ownOf } from "./receiving.ts";
import type { Fetch, FetchAll, Store } from "./receiving.ts";
import { receiveFolder } from "./rsync.ts";
import { checkSpace, failTransfer } from "./space.ts";
import { checkReplaceable, finishSwaps, stage } from "./swap.ts";
import type { Faults } from "../../../base/faults.ts";

/**
 * Timeout for measuring volume sizes; slightly shorter than the timeout of `GET /fleet/volumes`.
 */
export const SIZE_TIMEOUT_MS = 10_000;

export type { Fetch, Store };

const MAX_BASES = 10_000;

const nothingReceived = (name: string): FleetError =>
  new FleetError("not-found", `this node has received no data of ${dataTitle(name)}`);

export type ListedAside = Pick<Leftover, "id" | "kind" | "until"> & { readonly bytes: number };

/**
 * The volume data that this node keeps beside the engine's volumes: incoming moves and restores,
 * standby copies, and old data that was set aside.
 */
export class ReceivedData {
  readonly #engine: EngineVolumes;
  readonly #data: LocalData;
  readonly #faults: Faults | undefined;
  readonly #receiving = new NewestWins();
  /**
   * The source's listing that each tree was last compared with; see `listings.ts`. A restart
   * forgets them on purpose, because a power cut can damage data that was not flushed.
   */
  readonly #bases = new Map<string, string>();

  constructor(engine: EngineVolumes, data: LocalData, faults?: Faults) {
    this.#faults = faults;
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
      this.#bases.delete(`${place}/next`);
      try {
        await checkSpace(name, { folder: place, bytes });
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
        await discardTree(place);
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
   * Gets one volume from a node, or for a leader, without `DATA_LEVEL`. Resumes an interrupted transfer, if there is one.
   * @throws FleetError unavailable if there is too little space to start, or if the transfer fails;
   * invalid if the disk fills up during the transfer
   */
  async fetch(
    request: Fetch,
    onBytes: (count: number) => void,
    caller: AbortSignal,
  ): Promise<void> {
    const { name, store, address, ticket, bytes, holes, compare, checksum = false } = request;
    await this.#alone(name, store, caller, async (signal) => {
      const { place, like, checkSpace } = await this.#landing(request, request, signal);
      this.#bases.delete(`${place}/next`);
      if (bytes > 0) await checkSpace(bytes);
      const connection = await connectWithTicket(address, ticket);
      const options = { like: like && !compare ? [like] : [], compare, checksum, holes };
      await receiveFolder(connection, { folder: `${place}/next`, ...options, onBytes, signal })
        .catch((error) => failTransfer(error, [{ name, place }]))
        .finally(() => close(connection));
    });
  }

  /**
   * Runs one pass over several names. After the last pass the data is on the disk, and copies have
   * replaced the copies before them. Returns the labels of each name.
   * @throws FleetError as {@link fetch} does; timeout if containers were frozen for too long
   */
  fetchAll(
    request: FetchAll,
    onBytes: (count: number) => void,
    caller: AbortSignal,
  ): Promise<LocalVolume["labels"][]> {
    const { parts, store, address, ticket, last } = request;
    const pass = async (signal: AbortSignal) => {
      const channel = new Channel(await connectWithTicket(address, ticket));
      const landings: (Landing & { name: string })[] = [];
      try {
        for (const part of parts) landings.push(await this.#landing(part, request, signal));
        const how = { isLast: !!last, verifies: !!last && store === "incoming" };
        const sent = await pullData({ channel, address, ...how, onBytes, signal }, landings);
        channel.close();
        const arrived = landings.map((landing, i) => ({ ...landing, ...sent[i]! }));
        const own = ownOf(arrived[0]!.place);
        if (!last) {
          for (const each of arrived) this.#setBase(`${each.place}/next`, each.listing);
        }
        if (last && store === "copies") {
          await this.#keep(
            own,
            arrived.map((each) => ({ ...each, facts: { ...each.facts, ...last } })),
          );
        } else if (store === "incoming") await flush(own);
        return sent.map(({ facts }) => facts.labels);
      } catch (error) {
        return await failTransfer(error, landings);
      } finally {
        channel.close();
      }
    };
    return parts.map(({ name }) => name).sort().reduceRight(
      (inner, name) => (signal) => this.#alone(name, store, signal, inner),
      pass,
    )(caller);
  }

  async #landing(
    part: FetchAll["parts"][number],
    { store, first }: Pick<Fetch, "store" | "first">,
    signal: AbortSignal,
  ): Promise<Landing & { name: string }> {
    const { name, continues } = part;
    // Refuse a path now, and not when the tasks have stopped or their node is lost.
    const data = await this.#data.locate(name, signal);
    if (data) checkReplaceable(data.folder);
    const place = await this.#place(store, name, signal);
    await Deno.remove(marker(place, "adopted")).catch(() => {});
    if (store === "copies" && first) await beginCopy(place, part);
    if (store === "incoming") await beginMove(place, continues);
    const [next, copy] = [`${place}/next`, `${ownOf(place)}/copies/${basename(place)}/current`];
    if (!exists(next)) this.#bases.delete(next);
    const like = continues ? firstFolder(copy) : undefined;
    const base = this.#bases.get(firstFolder(next) ?? like ?? "") ?? "";
    const held = [next, copy];
    return {
      name,
      place,
      like,
      base,
      checkSpace: (bytes) => checkSpace(name, { folder: place, bytes, held }),
    };
  }

  #setBase(tree: string, listing: string): void {
    if (this.#bases.size >= MAX_BASES) this.#bases.clear();
    this.#bases.set(tree, listing);
  }

  /** Replaces the current copy with the received data. */
  async keep(name: string, caller: AbortSignal): Promise<void> {
    await this.#alone(name, "copies", caller, async (signal) => {
      const place = await this.#place("copies", name, signal);
      if (!exists(`${place}/next`)) throw nothingReceived(name);
      await this.#keep(ownOf(place), [{ name, place, facts: { at: new Date().toISOString() } }]);
    });
  }

  async #keep(own: string, copies: Parameters<typeof keepCopies>[1]): Promise<void> {
    for (const { place } of copies) this.#bases.delete(`${place}/current`);
    await keepCopies(own, copies);
    for (const { place } of copies) {
      this.#setBase(`${place}/current`, this.#bases.get(`${place}/next`) ?? "");
    }
    await expireAside(own, Date.now()).catch(() => {});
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
      // Once the data is in place, a remainder that cannot be deleted must not fail the work.
      const tidy = () =>
        removeCopy(place).catch((error) => this.#faults?.note("old-data-stays", error));
      if (isDone) return await tidy();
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
        if (!staged.startsWith(place)) await discardTree(staged);
        throw error;
      }
      const note = { labels: data.labels };
      await forgetSent(own, name);
      await this.#engine.whileInPlace(() =>
        replaceData(own, { name, at, note, path: data.folder, staged, receipt })
      );
      await tidy();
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

  /** Deletes the leftovers with these ids, or all except earlier copies. Returns their ids. */
  async removeAside(signal: AbortSignal, ids?: readonly string[]): Promise<string[]> {
    const own = await this.#own(signal);
    const all = this.#leftovers(own).filter(({ kind }) =>
      ids || (kind !== "previous" && kind !== "copy" && kind !== "checkpoint")
    );
    const removed = [];
    for (const id of ids ?? all.map(({ id }) => id)) {
      // Look again each time, because a transfer may have begun meanwhile.
      const found = this.#leftovers(own).find((each) => each.id === id);
      if (!found || this.#receiving.isRunning(`incoming ${found.name}`)) continue;
      await removeLeftover(found);
      removed.push(id);
    }
    return removed;
  }

  #leftovers(own: string): Leftover[] {
    return listLeftovers(own, (key) => this.#receiving.isRunning(key));
  }

  /** Finishes the renames that a kill or a power cut has interrupted. */
  async recover(signal: AbortSignal): Promise<void> {
    await this.#own(signal);
  }

  async #own(signal: AbortSignal): Promise<string> {
    const own = await this.#engine.ownFolder(signal);
    finishKeeping(own);
    finishSwaps(own, this.#faults);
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
}
