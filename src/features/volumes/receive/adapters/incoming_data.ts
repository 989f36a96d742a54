/**
 * Receives volume data from other nodes, for moves and standby copies. The data arrives in
 * a landing, so nothing here touches data that is in use.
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
import { exists } from "../../disks/adapters/folders.ts";
import { keepCopies } from "../../copies/adapters/rotate_copies.ts";
import type { CopyFacts } from "../../copies/adapters/kept_copies.ts";
import type { LocalData } from "../../inventory/adapters/local_data.ts";
import { keyOf, writeNote } from "../../disks/adapters/own_folder.ts";
import type { FetchAll, Store } from "./receive_requests.ts";
import type { Replacer } from "../../replace/adapters/replacer.ts";
import type { Stores } from "./incoming_stores.ts";
import { type LandingContext, type NamedLanding, prepareLanding } from "./landings.ts";

/** Fetches data into the stores `incoming` (moves) and `copies` (standby copies). */
export class DataFetcher {
  readonly #stores: Stores;
  readonly #landingContext: LandingContext;

  constructor(stores: Stores, replacer: Replacer, data: LocalData) {
    this.#stores = stores;
    this.#landingContext = { stores, replacer, localData: data };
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
