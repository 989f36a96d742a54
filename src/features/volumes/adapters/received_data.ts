import { basename } from "node:path";
import { close } from "../../../base/duplex.ts";
import { FleetError } from "../../../base/errors.ts";
import { NewestWins } from "../../../base/newest_wins.ts";
import { dataTitle } from "../../../model/task_data.ts";
import { checkAsideMounts, expireAside } from "./aside.ts";
import { Channel } from "./channel.ts";
import { connectWithTicket } from "./door.ts";
import type { EngineVolumes, LocalVolume } from "./engine_volumes.ts";
import { exists, firstFolder, flush, sizeOf } from "./folders.ts";
import {
  copyNote,
  currentCopy,
  finishKeeping,
  keepCopies,
  landingOf,
  removeCopy,
  setCopyAside,
} from "./kept_copies.ts";
import { leftoverSource, listLeftovers, removeLeftover } from "./leftovers.ts";
import type { Leftover } from "./leftovers.ts";
import type { LocalData } from "./local_data.ts";
import { contentOf, keyOf, readNote, storeAs, writeNote } from "./own_folder.ts";
import { pullData } from "./pulling.ts";
import type { Landing } from "./pulling.ts";
import { beginCopy, beginMove, marker, MARKERS, ownOf } from "./receiving.ts";
import type { Fetch, FetchAll, Store } from "./receiving.ts";
import { receiveFolder } from "./rsync.ts";
import { checkSpace, failTransfer } from "./space.ts";
import { checkReplaceable } from "./replace/areas.ts";
import { makeWorkFolder, newWorkPath, placeFor } from "./replace/places.ts";
import { below, bytePath } from "./reading/byte_paths.ts";
import { checkOutcomes, earlierResult } from "./replace/outcomes.ts";
import { Replacer } from "./replace/replacer.ts";
import type { Replacement } from "./replace/replacer.ts";
import type { Origin, Source } from "./replace/source.ts";
import { Swaps } from "./replace/swaps.ts";
import { treeSource } from "./replace/tree_source.ts";
import type { PartResult, ReplaceRequest, ReplaceStep } from "../model/replacement.ts";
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
  readonly replacer: Replacer;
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
    this.replacer = new Replacer(engine, data, new Swaps(engine, faults));
    this.#data = data;
  }

  /** Takes one step of a replacement. A newer call for the same data cancels it. */
  async replace(
    step: ReplaceStep,
    job: Replacement,
    caller: AbortSignal,
    store: Store = "incoming",
  ): Promise<PartResult[]> {
    if (step === "drop") return await this.replacer.drop(job).then(() => []);
    const run = (signal: AbortSignal) => this.replacer.run(step, job, signal);
    return await (step === "plan" ? run(caller) : this.#allAlone(job.names, store, caller, run));
  }

  /** Ends the job's running step first, so that the answer stays true. */
  isUntouched(job: Pick<Replacement, "at" | "names">, caller: AbortSignal): Promise<boolean> {
    const ask = (signal: AbortSignal) => this.replacer.isUntouched(job, signal);
    return this.#allAlone(job.names, "incoming", caller, ask);
  }

  /**
   * Like {@link replace}, with data from a backup or from set-aside data. This node's standby copy
   * is set aside, because it may be the newest data of a lost node.
   */
  async restore(step: ReplaceStep, job: Replacement, signal: AbortSignal): Promise<PartResult[]> {
    if (step === "plan" || step === "drop") return await this.replace(step, job, signal);
    const names = await this.#notAdopted(job, signal);
    // An older leader or a failed move can have left data, which only takes room.
    for (const name of job.names) await this.drop(name, "incoming", signal);
    const beforeSwap = async () => {
      for (const name of names) await this.drop(name, "copies", signal, true);
    };
    const results = await this.replace(step, { ...job, names, beforeSwap }, signal);
    const own = await this.#own(signal);
    return job.names.map((name) =>
      results.find((one) => one.name === name) ?? earlierResult(own, name, job.at)
    );
  }

  /**
   * The job's names without the data that a leader below level 4 has put in place. A second
   * replacement would set the backup's data aside, as if it were the person's.
   */
  async #notAdopted({ at, names }: Replacement, signal: AbortSignal): Promise<readonly string[]> {
    const pathOf = (name: string) => this.replacer.pathOf(name, signal);
    const adopted: string[] = [];
    for (const name of names) {
      if (await this.isAdopted(name, at, signal)) adopted.push(await pathOf(name));
    }
    if (adopted.length === 0) return names;
    const paths = await Promise.all(names.map(pathOf));
    return names.filter((_, i) => adopted.every((outer) => below(outer, paths[i]!) === undefined));
  }

  /**
   * Fetches one name's data for a leader below level 4, which then calls {@link adopt}. Returns the
   * data's size on disk.
   * @throws FleetError not-found; unavailable without enough space
   */
  fill(name: string, source: Source, caller: AbortSignal): Promise<number> {
    return this.#alone(name, "incoming", caller, async (signal) => {
      const { from, pieces = {} } = source.origins.get(name) ?? {};
      if (from === undefined || Object.keys(pieces).length > 1) throw source.lacks(name);
      const place = await this.#place("incoming", name, signal);
      await removeCopy(place);
      try {
        const request = { store: "incoming", first: true } as const;
        const landing = await this.#landing({ name, continues: false }, request, signal);
        let bytes = 0;
        await source.list(from, (entry) => bytes += entry.bytes, signal);
        await landing.checkSpace(bytes).catch(async () =>
          landing.checkSpace(Math.min(bytes, await source.leastBytes?.(signal) ?? bytes))
        );
        const root = await Deno.makeTempDir({ dir: landing.place, prefix: "restored-" });
        await source.write([bytePath(from)], root, signal);
        if (!exists(root + from) || Deno.realPathSync(root + from) !== root + from) {
          throw source.lacks(name);
        }
        storeAs(root + from, `${landing.place}/next`);
        await flush(root);
        return bytes;
      } catch (error) {
        // The disk may be full, and the next attempt starts from the beginning anyway.
        await removeCopy(place).catch(() => {});
        throw error;
      }
    });
  }

  /** Like {@link fill}, from data that {@link aside} lists as `id`. */
  async fillFromAside(name: string, id: string, signal: AbortSignal): Promise<number> {
    return await this.fill(
      name,
      leftoverSource(await this.#own(signal), new Map([[name, id]])),
      signal,
    );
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
        const own = await this.#own(signal);
        if (!last) {
          for (const each of arrived) this.#setBase(`${each.place}/next`, each.listing);
        }
        if (last && store === "copies") {
          await this.#keep(
            own,
            arrived.map((each) => ({ ...each, facts: { ...each.facts, ...last } })),
          );
        }
        for (const { name, place, facts } of store === "incoming" ? arrived : []) {
          if (last) writeNote(`${own}/incoming/${keyOf(own, name)}/note.json`, { current: facts });
          await flush(place);
        }
        return sent.map(({ facts }) => facts.labels);
      } catch (error) {
        return await failTransfer(error, landings);
      } finally {
        channel.close();
      }
    };
    return this.#allAlone(parts.map(({ name }) => name), store, caller, pass);
  }

  async #landing(
    part: FetchAll["parts"][number],
    { store, first }: Pick<Fetch, "store" | "first">,
    signal: AbortSignal,
  ): Promise<Landing & { name: string }> {
    const { name, continues } = part;
    // Refuse a path now, and not when the tasks have stopped or their node is lost.
    const path = await this.replacer.pathOf(name, signal);
    checkReplaceable(path);
    const place = await this.#place(store, name, signal);
    await Deno.remove(marker(place, "adopted")).catch(() => {});
    if (store === "copies" && first) await beginCopy(place, part);
    if (store === "incoming") await beginMove(place, continues);
    const folder = store === "incoming"
      ? await this.#ensureLanding(place, name, path, signal)
      : place;
    const [next, copy] = [`${folder}/next`, `${ownOf(place)}/copies/${basename(place)}/current`];
    if (!exists(next)) this.#bases.delete(next);
    const like = continues ? firstFolder(copy) : undefined;
    const base = this.#bases.get(firstFolder(next) ?? like ?? "") ?? "";
    const held = [next, copy];
    return {
      name,
      place: folder,
      like,
      base,
      checkSpace: (bytes) => checkSpace(name, { own: ownOf(place), folder, bytes, held }),
    };
  }

  /** Moving data arrives on its own disk, unless a running container would see it there. */
  async #ensureLanding(
    place: string,
    name: string,
    path: string,
    signal: AbortSignal,
  ): Promise<string> {
    if (exists(`${landingOf(place)}/next`)) return landingOf(place);
    if (landingOf(place) !== place) await removeCopy(place);
    const [own, data] = [ownOf(place), await this.#data.locate(name, signal)];
    const best = placeFor(own, path, [path]);
    const isSeen = data && below(path, best) !== undefined &&
      (await this.#data.users([data], signal)).length > 0;
    if (best === own || isSeen) return await this.#place("incoming", name, signal);
    writeNote(`${place}/landing`, newWorkPath(best));
    makeWorkFolder(landingOf(place));
    return landingOf(place);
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

  /** Like {@link adoptAll}, for one name. */
  async adopt(
    name: string,
    store: Store,
    labels: LocalVolume["labels"],
    signal: AbortSignal,
    at: string = new Date().toISOString(),
  ): Promise<void> {
    await this.adoptAll("replace", store, { at, parts: [{ name, labels }] }, signal);
  }

  /**
   * Like {@link replace}, with the received data.
   * @throws FleetError not-found without received data
   */
  async adoptAll(
    step: ReplaceStep,
    store: Store,
    { at, parts }: Pick<ReplaceRequest, "at" | "parts">,
    signal: AbortSignal,
  ): Promise<PartResult[]> {
    const places = new Map<string, string>();
    for (const { name } of parts) places.set(name, await this.#place(store, name, signal));
    const treeIn = (place: string) =>
      store === "copies" ? currentCopy(place) : firstFolder(`${landingOf(place)}/next`);
    // An earlier call may have adopted the data without the leader getting the answer.
    const open = [...places].filter(([, place]) => {
      const receipt = marker(place, "adopted");
      return !exists(receipt) || (treeIn(place) && readNote(receipt) === undefined);
    });
    const origins = new Map(open.flatMap(([name, place]): [string, Origin][] => {
      const tree = treeIn(place);
      return tree
        ? [[name, { from: contentOf(tree, name), parents: copyNote(place).current?.parents }]]
        : [];
    }));
    const results = await this.replace(
      step,
      {
        ...{ at, names: open.map(([name]) => name) },
        source: () => treeSource({ origins, isMovable: true, lacks: nothingReceived }),
        labelsOf: (name) => ({
          ...copyNote(places.get(name)!).current?.labels,
          ...parts.find((part) => part.name === name)!.labels,
        }),
        receipts: open.map(([, place]) => ({ path: marker(place, "adopted"), value: at })),
        spent: open.flatMap(([, place]) => landingOf(place) === place ? [] : [landingOf(place)]),
        beforeSwap: async () => {
          for (const [name, place] of store === "incoming" ? open : []) {
            await this.#endCopy(
              name,
              place,
              signal,
            );
          }
        },
      },
      signal,
      store,
    );
    for (const place of step === "replace" ? places.values() : []) {
      // Once the data is in place, a remainder that cannot be deleted must not fail the work.
      await removeCopy(place).catch((error) => this.#faults?.note("old-data-stays", error));
      await Deno.remove(marker(place, "separate")).catch(() => {});
    }
    return parts.map(({ name }) =>
      results.find((one) => one.name === name) ?? earlierResult(ownOf(places.get(name)!), name, at)
    );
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

  #allAlone<T>(
    names: readonly string[],
    store: Store,
    caller: AbortSignal,
    act: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    return names.toSorted().reduceRight(
      (inner, name) => (signal) => this.#alone(name, store, signal, inner),
      act,
    )(caller);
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
    for (
      const { id, path, pieces, kind, until } of await this.#leftovers(await this.#own(signal))
    ) {
      let bytes = 0;
      for (const tree of pieces ? Object.values(pieces) : [path]) {
        bytes += await sizeOf(tree, limit) ?? 0;
      }
      sized.push({ id, bytes, ...(kind ? { kind } : {}), ...(until ? { until } : {}) });
    }
    return sized.sort((a, b) => a.id < b.id ? -1 : 1);
  }

  /** Deletes the leftovers with these ids, or all except earlier copies. Returns their ids. */
  async removeAside(signal: AbortSignal, ids?: readonly string[]): Promise<string[]> {
    const own = await this.#own(signal);
    const all = (await this.#leftovers(own)).filter(({ kind }) =>
      ids || (kind !== "previous" && kind !== "copy" && kind !== "checkpoint")
    );
    const removed = [];
    for (const id of ids ?? all.map(({ id }) => id)) {
      // Look again each time, because a transfer may have begun meanwhile.
      const found = (await this.#leftovers(own)).find((each) => each.id === id);
      if (!found || this.#receiving.isRunning(`incoming ${found.name}`)) continue;
      await removeLeftover(found);
      removed.push(id);
    }
    return removed;
  }

  async #leftovers(own: string): Promise<Leftover[]> {
    await checkAsideMounts(own);
    return listLeftovers(own, (key) => this.#receiving.isRunning(key));
  }

  /** Finishes the renames that a kill or a power cut has interrupted. */
  async recover(signal: AbortSignal): Promise<void> {
    await this.#own(signal);
  }

  /** @throws FleetError unavailable while some of the data is half replaced */
  async checkWhole(names: readonly string[], signal: AbortSignal): Promise<void> {
    const own = await this.#own(signal);
    this.replacer.swaps.checkWhole(names);
    checkOutcomes(own, names);
  }

  async #own(signal: AbortSignal): Promise<string> {
    const own = await this.replacer.swaps.recover(signal);
    finishKeeping(own);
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
