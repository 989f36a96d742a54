/**
 * The directories in which this node receives volume data, and the locks on them. There are two
 * stores: `incoming` for moves and restores, and `copies` for standby copies.
 */
import { FleetError } from "@/src/base/errors.ts";
import { NewestWins } from "@/src/base/newest_wins.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { finishKeeping } from "../../copies/adapters/rotate_copies.ts";
import { keyOf } from "../../disks/adapters/own_folder.ts";
import type { Store } from "./receive_requests.ts";
import type { Swaps } from "../../replace/adapters/swaps.ts";

export const nothingReceived = (name: string): FleetError =>
  new FleetError("not-found", `this node has received no data of ${dataTitle(name)}`);

export class Stores {
  readonly #swaps: Swaps;
  readonly #receiving = new NewestWins();

  constructor(swaps: Swaps) {
    this.#swaps = swaps;
  }

  /** Whether an operation has the lock. `key` is the store and the name, with a space between. */
  isRunning(key: string): boolean {
    return this.#receiving.isRunning(key);
  }

  /**
   * Ensures that only one operation at a time works on a volume's received data. A new call cancels
   * the running operation. Calls overlap when a new leader takes over the previous leader's work,
   * and the new leader's call must win.
   */
  async withLock<T>(
    name: string,
    store: Store,
    signal: AbortSignal,
    act: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    return await this.#receiving.run(`${store} ${name}`, signal, act);
  }

  /** Like {@link withLock}, for several names. It takes the locks in alphabetical order. */
  withLocks<T>(
    names: readonly string[],
    store: Store,
    caller: AbortSignal,
    act: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const lockAndAct = ([name, ...rest]: string[], signal: AbortSignal): Promise<T> => {
      if (name === undefined) return act(signal);
      return this.withLock(name, store, signal, (locked) => lockAndAct(rest, locked));
    };
    return lockAndAct(names.toSorted(), caller);
  }

  /** Returns fleet's own folder, after finishing any renames that a crash has interrupted. */
  async ownFolder(signal: AbortSignal): Promise<string> {
    const own = await this.#swaps.ownFolderAfterRecovery(signal);
    finishKeeping(own);
    return own;
  }

  /** Returns the directory for one volume or folder in a store, and creates it if necessary. */
  async directory(store: Store, name: string, signal: AbortSignal): Promise<string> {
    const own = await this.ownFolder(signal);
    const folder = `${own}/${store}/${keyOf(own, name)}`;
    await Deno.mkdir(folder, { recursive: true, mode: 0o700 });
    return folder;
  }
}
