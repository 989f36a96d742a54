/**
 * Receives volume data from other nodes and from backups, for moves, restores and standby copies.
 * The data arrives in a landing, so nothing here touches data that is in use.
 */
import type { CopyLosses } from "@/src/model/data/data_loss.ts";
import { dirname } from "node:path";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { fetchPatch, type IncomingPatch } from "../../patch/adapters/agent/fetch_patch.ts";
import type { Received, ReceivedPart } from "../../patch/adapters/jobs.ts";
import { distrustMarker } from "../../patch/adapters/target/markers.ts";
import { expireAside } from "../../set_aside/adapters/entries.ts";
import { Channel } from "../../transfer/adapters/framed_channel.ts";
import { connectWithTicket } from "../../transfer/adapters/transfer_listener.ts";
import type { LocalVolume } from "../../inventory/adapters/engine_volumes.ts";
import { exists, flush } from "../../disks/adapters/folders.ts";
import { type ArrivedCopy, keepCopies } from "../../copies/adapters/rotate_copies.ts";
import { removeCopy } from "../../copies/adapters/kept_copies.ts";
import { leftoverSource } from "./leftover_source.ts";
import type { LocalData } from "../../inventory/adapters/local_data.ts";
import { keyOf, storeAs, writeNote } from "../../disks/adapters/own_folder.ts";
import { pullData } from "../../transfer/adapters/pull_data.ts";
import type { Part } from "../../transfer/adapters/transfer_messages.ts";
import type { FetchAll, Store } from "./receive_requests.ts";
import { failTransfer } from "./space.ts";
import { bytePath } from "../../disks/adapters/byte_paths.ts";
import type { Replacer } from "../../replace/adapters/replacer.ts";
import type { Source } from "../../replace/adapters/source.ts";
import type { Stores } from "./incoming_stores.ts";
import { type LandingContext, type NamedLanding, prepareLanding } from "./landings.ts";

const MAX_BASES = 10_000;

/** Fetches data into the stores `incoming` (moves and restores) and `copies` (standby copies). */
export class DataFetcher {
  readonly #stores: Stores;
  readonly #landingContext: LandingContext;
  /**
   * For each tree, its "base": the name of the source's file listing that the tree was last
   * compared with. The next pass then needs only the changes since that listing. A restart forgets
   * the bases on purpose, because a power cut can damage data that was not flushed.
   */
  readonly #bases = new Map<string, string>();

  constructor(stores: Stores, replacer: Replacer, data: LocalData) {
    this.#stores = stores;
    this.#landingContext = { stores, replacer, localData: data, bases: this.#bases };
  }

  /**
   * Fetches one volume or folder from a backup, and returns the size of its files. This serves
   * older leaders (below level 4), which put the data in place with a second call,
   * `ReceivedData.adopt`.
   * @throws FleetError not-found; unavailable without enough space
   */
  fill(name: string, source: Source, caller: AbortSignal): Promise<number> {
    return this.#stores.withLock(name, "incoming", caller, async (signal) => {
      const { from, pieces = {} } = source.origins.get(name) ?? {};
      if (from === undefined || Object.keys(pieces).length > 1) throw source.lacks(name);
      const directory = await this.#stores.directory("incoming", name, signal);
      // An earlier attempt may have left files here.
      await removeCopy(directory);
      try {
        const request = { store: "incoming", first: true } as const;
        const part = { name, continues: false };
        const landing = await prepareLanding(this.#landingContext, part, request, signal);
        return await writeFromSource(landing, source, from, signal);
      } catch (error) {
        // The disk may be full, and the next attempt starts from the beginning anyway.
        await removeCopy(directory).catch(() => {});
        throw error;
      }
    });
  }

  /** Like {@link fill}, from the old data that this node has set aside under this `id`. */
  async fillFromAside(name: string, id: string, signal: AbortSignal): Promise<number> {
    const own = await this.#stores.ownFolder(signal);
    return await this.fill(name, leftoverSource(own, new Map([[name, id]])), signal);
  }

  /**
   * Runs one pass of a transfer from another node, and returns the labels of each volume or folder,
   * and the losses that `keepCopies` has found.
   * After the last pass the data is on the disk, and new standby copies have replaced the old ones.
   * @param onThaw gets the time for which the source has frozen its containers
   * @throws FleetError unavailable if there is too little space to start, or if the transfer fails;
   * invalid if the disk fills up during the transfer; timeout if containers were frozen for too
   * long
   */
  fetchAll(
    request: FetchAll,
    onBytes: (count: number) => void,
    caller: AbortSignal,
    onThaw?: (pauseMs: number) => void,
  ): Promise<{ labels: LocalVolume["labels"][]; lost: CopyLosses }> {
    const { parts, store, address, ticket, last } = request;
    const isLast = !!last;
    // The last pass of a move checks that no program has changed the data meanwhile.
    const verifies = isLast && store === "incoming";
    const runPass = async (signal: AbortSignal) => {
      const channel = new Channel(await connectWithTicket(address, ticket));
      const landings: NamedLanding[] = [];
      try {
        for (const part of parts) {
          landings.push(await prepareLanding(this.#landingContext, part, request, signal));
        }
        const pass = { channel, address, isLast, verifies, onThaw, onBytes, signal };
        const sent = await pullData(pass, landings);
        channel.close();
        const arrived = landings.map((landing, i) => ({ ...landing, ...sent[i]! }));
        const lost = await this.#finishPass(request, arrived, signal);
        return { labels: sent.map(({ facts }) => facts.labels), lost };
      } catch (error) {
        // This always throws. If the disk is full, it deletes the partial data first.
        return await failTransfer(error, landings);
      } finally {
        channel.close();
      }
    };
    return this.#stores.withLocks(parts.map(({ name }) => name), store, caller, runPass);
  }

  /**
   * Like {@link fetchAll}, from a node that sends a patch. One patch makes a whole standby copy. It
   * is dated `afterMs` later than the request says.
   */
  patchAll(
    request: FetchAll,
    { start, onBytes }: Pick<IncomingPatch, "start" | "onBytes">,
    caller: AbortSignal,
  ): Promise<Received & { lost: CopyLosses }> {
    const { parts, store, address, ticket } = request;
    const run = async (signal: AbortSignal) => {
      const peer = new Channel(await connectWithTicket(address, ticket));
      try {
        const directories: NamedPart[] = [];
        for (const part of parts) {
          const landing = await prepareLanding(this.#landingContext, part, request, signal);
          directories.push(partOf(landing, store));
        }
        const isMove = store === "incoming";
        const received = await fetchPatch({
          start,
          peer,
          parts: directories,
          isMove,
          onBytes,
          signal,
        });
        return {
          ...received,
          lost: await this.#finishPatch(request, directories, received, signal),
        };
      } finally {
        peer.close();
      }
    };
    return this.#stores.withLocks(parts.map(({ name }) => name), store, caller, run);
  }

  async #finishPatch(
    { store, last }: FetchAll,
    directories: readonly NamedPart[],
    { parts, token, afterMs }: Received,
    signal: AbortSignal,
  ): Promise<CopyLosses> {
    if (!last) return [];
    const own = await this.#stores.ownFolder(signal);
    if (store === "incoming") {
      for (const [i, { name }] of directories.entries()) noteArrival(own, name, parts[i]!.facts);
      return [];
    }
    const ofAll = { ...last, at: timeText(timeMs(last.at) + afterMs), token };
    const copies = directories.map((directory, i) => ({
      ...directory,
      facts: { ...parts[i]!.facts, ...ofAll },
    }));
    const lost = await this.#makeCurrent(own, copies);
    for (const { directory } of directories) {
      await Deno.remove(distrustMarker(directory)).catch(() => {});
    }
    return lost;
  }

  /** Records what a pass has brought. The last pass of a copy also makes it the current copy. */
  async #finishPass(
    { store, last }: FetchAll,
    arrived: readonly (NamedLanding & Part)[],
    signal: AbortSignal,
  ): Promise<CopyLosses> {
    const own = await this.#stores.ownFolder(signal);
    if (!last) {
      for (const { directory, listing } of arrived) this.#setBase(`${directory}/next`, listing);
    }
    if (store === "copies") {
      if (!last) return [];
      // `facts` describe the source's data. `last` adds the copy's time and its source node.
      const copies = arrived.map((part) => ({ ...part, facts: { ...part.facts, ...last } }));
      return await this.#makeCurrent(own, copies);
    }
    for (const { name, directory, facts } of arrived) {
      if (last) noteArrival(own, name, facts);
      await flush(directory);
    }
    return [];
  }

  /**
   * Makes the next transfer compare the whole standby copy in this directory with its source, and
   * mend it. Something other than a transfer has changed the copy.
   */
  distrustCopy(directory: string): void {
    this.#bases.delete(`${directory}/current`);
    if (exists(directory)) writeNote(distrustMarker(directory), true);
  }

  #setBase(tree: string, listing: string): void {
    if (this.#bases.size >= MAX_BASES) this.#bases.clear();
    this.#bases.set(tree, listing);
  }

  /** Makes the arrived copies the current ones, and deletes set-aside data that has expired. */
  async #makeCurrent(own: string, copies: readonly ArrivedCopy[]): Promise<CopyLosses> {
    for (const { directory } of copies) this.#bases.delete(`${directory}/current`);
    const lost = await keepCopies(own, copies);
    for (const { directory } of copies) {
      this.#setBase(`${directory}/current`, this.#bases.get(`${directory}/next`) ?? "");
    }
    await expireAside(own, Date.now()).catch(() => {});
    return lost;
  }
}

type NamedPart = ReceivedPart & { readonly name: string };

function partOf({ name, directory, olderCopy }: NamedLanding, store: Store): NamedPart {
  const copyDirectory = store === "copies" ? directory : olderCopy && dirname(olderCopy);
  return { name, title: dataTitle(name), directory, copyDirectory };
}

/** Notes that all of a move's data has arrived. */
const noteArrival = (own: string, name: string, facts: Part["facts"]): void =>
  writeNote(`${own}/incoming/${keyOf(own, name)}/note.json`, { current: facts });

/** Writes the path `from` of a backup or of set-aside data to `next`. Returns its size in bytes. */
async function writeFromSource(
  landing: NamedLanding,
  source: Source,
  from: string,
  signal: AbortSignal,
): Promise<number> {
  let bytes = 0;
  await source.list(from, (entry) => bytes += entry.bytes, signal);
  try {
    await landing.checkSpace(bytes);
  } catch {
    // The data can need less room than the sum of its files' sizes.
    const leastBytes = await source.leastBytes?.(signal) ?? bytes;
    await landing.checkSpace(Math.min(bytes, leastBytes));
  }
  const root = await Deno.makeTempDir({ dir: landing.directory, prefix: "restored-" });
  await source.write([bytePath(from)], root, signal);
  // The source writes the data under its full path. No link in it may lead out of `root`.
  const written = root + from;
  if (!exists(written) || Deno.realPathSync(written) !== written) throw source.lacks(landing.name);
  storeAs(written, `${landing.directory}/next`);
  await flush(root);
  return bytes;
}
