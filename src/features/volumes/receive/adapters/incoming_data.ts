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
import { exists, flush } from "../../disks/adapters/folders.ts";
import { keepCopies } from "../../copies/adapters/rotate_copies.ts";
import { type CopyFacts, removeCopy } from "../../copies/adapters/kept_copies.ts";
import { leftoverSource } from "./leftover_source.ts";
import type { LocalData } from "../../inventory/adapters/local_data.ts";
import { keyOf, storeAs, writeNote } from "../../disks/adapters/own_folder.ts";
import type { FetchAll, Store } from "./receive_requests.ts";
import { bytePath } from "../../disks/adapters/byte_paths.ts";
import type { Replacer } from "../../replace/adapters/replacer.ts";
import type { Source } from "../../replace/adapters/source.ts";
import type { Stores } from "./incoming_stores.ts";
import { type LandingContext, type NamedLanding, prepareLanding } from "./landings.ts";

/** Fetches data into the stores `incoming` (moves and restores) and `copies` (standby copies). */
export class DataFetcher {
  readonly #stores: Stores;
  readonly #landingContext: LandingContext;

  constructor(stores: Stores, replacer: Replacer, data: LocalData) {
    this.#stores = stores;
    this.#landingContext = { stores, replacer, localData: data };
  }

  /**
   * Fetches one volume or folder from a backup, and returns the size of its files.
   * `ReceivedData.adopt` then puts the data in place.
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
        const part = { name, continues: false };
        const landing = await prepareLanding(this.#landingContext, part, "incoming", signal);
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
   * Takes one patch from another node: a whole standby copy, or one pass of a move. A copy is dated
   * `afterMs` later than the request says, and has replaced the old one when this returns.
   * @throws FleetError unavailable if the transfer fails; invalid if the disk fills up; timeout if
   * containers were frozen for too long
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
          const landing = await prepareLanding(this.#landingContext, part, store, signal);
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
    const lost = await keepCopies(own, copies);
    await expireAside(own, Date.now()).catch(() => {});
    for (const { directory } of directories) {
      await Deno.remove(distrustMarker(directory)).catch(() => {});
    }
    return lost;
  }

  /**
   * Makes the next transfer compare the whole standby copy in this directory with its source, and
   * mend it. Something other than a transfer has changed the copy.
   */
  distrustCopy(directory: string): void {
    if (exists(directory)) writeNote(distrustMarker(directory), true);
  }
}

type NamedPart = ReceivedPart & { readonly name: string };

function partOf({ name, directory, olderCopy }: NamedLanding, store: Store): NamedPart {
  const copyDirectory = store === "copies" ? directory : olderCopy && dirname(olderCopy);
  return { name, title: dataTitle(name), directory, copyDirectory };
}

/** Notes that all of a move's data has arrived. */
const noteArrival = (own: string, name: string, facts: CopyFacts): void =>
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
