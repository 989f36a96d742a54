/**
 * A patch to the same node, for a checkpoint or a clone. Its helper and its watch stay between the
 * passes, so that the last pass has to start nothing.
 */
import { notifies, provesByTime } from "../../../disks/adapters/file_systems.ts";
import { exists } from "../../../disks/adapters/folders.ts";
import { mountingAt } from "../../../disks/adapters/mountings.ts";
import type { LocalPart, Pass } from "../jobs.ts";
import type { StartHelper } from "./helper_process.ts";
import { HelperSession } from "./helper_session.ts";
import { IndexFiles } from "./index_files.ts";
import { Watches } from "./watches.ts";

export class LocalCopy {
  readonly parts: readonly LocalPart[];
  readonly #start: StartHelper;
  readonly #own: string;
  readonly #key = crypto.randomUUID();
  readonly #indexes = new IndexFiles();
  readonly #watches = new Watches();
  #session: HelperSession | undefined;
  #disks = "";

  /** @param own fleet's own folder, which takes the index */
  constructor(start: StartHelper, own: string, parts: readonly LocalPart[]) {
    this.#start = start;
    this.#own = own;
    this.parts = parts;
  }

  /**
   * Brings the copies up to date, and does not flush them. They are exact after a pass that is not
   * live, during which nothing may write. A first pass, or one after a failure, compares all files
   * that the copies have.
   * @throws FleetError unavailable, with the fact `lacksRoom` if a disk is full
   */
  async pass({ isLive, signal }: Pass & { readonly signal: AbortSignal }): Promise<void> {
    const disks = JSON.stringify(this.parts.map(disksOf));
    const canGoOn = this.#session?.isOpen && disks === this.#disks &&
      this.parts.every(({ to }) => exists(to));
    if (!canGoOn) await this.#startAnew();
    this.#disks = disks;
    await this.#session!.call({ isLive }, signal);
    this.#watches.get(this.#key)?.endPatch({ hasSucceeded: true });
  }

  /** Returns once nothing writes to the copies any more. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#watches.close();
    await this.#session?.[Symbol.asyncDispose]();
    this.#session = undefined;
    await this.#indexes.remove(this.#own, this.#key);
    await this.#indexes.close();
  }

  async #startAnew(): Promise<void> {
    await this[Symbol.asyncDispose]();
    const index = await this.#indexes.pathOf(this.#own, this.#key);
    this.#session = new HelperSession(
      this.#start,
      { role: "copy", index, parts: this.parts },
      (request) => this.#watches.answer(this.#key, request),
    );
  }
}

/** What a helper takes for granted from its start on. A new mount can change it. */
const disksOf = ({ from, to }: LocalPart): unknown[] => [
  provesByTime(from),
  notifies(from),
  mountingAt(to),
];
