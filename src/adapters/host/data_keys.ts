import { kindOf, messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { newDataKey } from "../crypto/data_key.ts";
import type { RecordKeys } from "../crypto/record_keys.ts";
import { DATA_KEY, dataKeys, saveDataKeys, type StateFiles } from "./data_directory.ts";

/** A database whose records can be encrypted again with a new key. */
export interface Resealable {
  readonly closed: boolean;
  /**
   * Encrypts every record again with the current key. Returns false if the database closes before
   * all records are done.
   */
  reseal(): Promise<boolean>;
}

/**
 * Manages the key that encrypts this node's databases, and replaces it while the databases are in
 * use. The new key is stored next to the old one before it is used. Then all records are encrypted
 * again in the background. The old key is removed when no record uses it any more. After a crash,
 * the next start finds both keys and continues.
 */
export class DataKeys {
  readonly #files: StateFiles;
  readonly #paths: readonly string[];
  readonly #exists: (path: string) => boolean;
  readonly #logger: Logger;
  readonly #open = new Map<string, Resealable>();
  #keys: RecordKeys | undefined;
  #working: Promise<void> = Promise.resolve();

  /** `paths` lists every database file that may be encrypted with the key. */
  constructor(options: {
    readonly files: StateFiles;
    readonly paths: readonly string[];
    readonly exists: (path: string) => boolean;
    readonly logger: Logger;
  }) {
    this.#files = options.files;
    this.#paths = options.paths;
    this.#exists = options.exists;
    this.#logger = options.logger;
  }

  /**
   * Returns the current key, and the previous one while records still use it. Creates a key only if
   * no database exists yet.
   * @throws FleetError corrupt if the key is damaged, or missing although a database exists
   */
  keys(): RecordKeys {
    const mayCreate = !this.#paths.some((path) => this.#exists(path));
    return this.#keys ??= dataKeys(this.#files, { mayCreate });
  }

  /**
   * Removes the databases if their key is missing or damaged. Called after the node has left its
   * cluster, because unreadable databases would prevent the node from joining another cluster. The
   * key can be lost, for example, when a locked node leaves.
   */
  forgetUnreadable(remove: (path: string) => void): void {
    try {
      this.keys();
    } catch (error) {
      if (kindOf(error) !== "corrupt") return;
      for (const path of this.#paths) remove(path);
      this.#files.remove(DATA_KEY);
    }
  }

  /**
   * Call this for each database that was opened with {@link keys}. This resumes an interrupted key
   * rotation.
   */
  opened<T extends Resealable>(path: string, store: T): T {
    this.#open.set(path, store);
    if (this.#keys?.previous) this.#then(() => this.#finish());
    return store;
  }

  /**
   * Rotates the key, and resolves when no record uses the old key any more. If the rotation fails
   * or a database is closed, the promise still resolves, and both keys are kept.
   */
  rotate(): Promise<void> {
    return this.#then(async () => {
      const keys = this.keys();
      if (keys.previous && !await this.#finish()) return;
      const next = newDataKey();
      saveDataKeys(this.#files, next, keys.current);
      keys.rotate(next);
      await this.#finish();
    });
  }

  /**
   * Runs `work` after all earlier calls have ended. If `work` fails, the error is logged, and the
   * old and new keys are both kept until the next attempt.
   */
  #then(work: () => Promise<unknown>): Promise<void> {
    this.#working = this.#working.then(work).then(
      () => this.#logger.faults?.end("data-key-old"),
      (error: unknown) => {
        this.#logger.faults?.note("data-key-old", error);
        this.#logger.log("error", `the data key was not replaced yet: ${messageOf(error)}`);
      },
    );
    return this.#working;
  }

  async #finish(): Promise<boolean> {
    const keys = this.keys();
    if (!keys.previous) return true;
    for (const path of this.#paths) {
      if (!this.#exists(path)) continue;
      const store = this.#open.get(path);
      if (!store || store.closed || !await store.reseal()) return false;
    }
    saveDataKeys(this.#files, keys.current);
    keys.forgetPrevious();
    this.#logger.log("info", "data key replaced: every record is sealed under the new one");
    return true;
  }
}
