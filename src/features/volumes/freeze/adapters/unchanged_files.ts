/**
 * Finds the files that have changed since an earlier pass of a local copy. Comparing the listings of
 * many files takes too long for a pause, so a live pass over such data also starts a watch, which
 * the last pass asks.
 */
import { flushAll, notifies, provesByTime } from "../../disks/adapters/file_systems.ts";
import { LinkedFiles } from "../../disks/adapters/hard_links.ts";
import { type Changes, Watch } from "./change_watch.ts";
import {
  type AddName,
  changesIn,
  type Differences,
  type Draft,
  MAX_PATH_LIST_BYTES,
  withLinks,
} from "./differences.ts";
import { type Listing, ListingCache } from "./listing_cache.ts";
import { scan } from "./scan_files.ts";

/** Stands for the name of a listing if the pass has kept none. */
const NO_LISTING = "";

/** A folder or file. `base` names the listing from its copy's last pass, and is empty for none. */
interface Part {
  readonly path: string;
  readonly base: string;
}

interface PassOptions {
  /** Whether programs keep writing. Only such a pass makes new listings, and flushes. */
  readonly isLive: boolean;
  readonly signal: AbortSignal;
}

interface ListOptions {
  /** The listing that the part's copy was last compared with. */
  readonly base: Listing | undefined;
  /** What the earlier pass's watch has recorded. */
  readonly changes: Changes | undefined;
  /** The watch that this pass has started. */
  readonly watch: Watch | undefined;
  readonly addName: AddName;
}

export class Listings {
  readonly #cache = new ListingCache();

  /** Finds what may differ from each copy. Call {@link release} after a last or failed pass. */
  async compare(parts: readonly Part[], options: PassOptions): Promise<Differences[]> {
    const { isLive, signal } = options;
    const bases = parts.map((part) => this.#cache.use(part.base, part.path));
    const earlierWatch = bases.find((base) => base?.watch)?.watch;
    // Without `changes`, no watch can tell what has changed, and every part is listed.
    const changes = await earlierWatch?.changes(signal);
    if (isLive) this.release(parts.map(({ base }) => base));
    const watch = isLive ? await maybeWatch(parts, signal) : undefined;
    const files = new LinkedFiles();
    const drafts: Draft[] = [];
    try {
      for (const [index, { path }] of parts.entries()) {
        const addName: AddName = (entry, name) => files.add(entry, { part: index, path: name });
        const base = bases[index];
        // Only the last pass can skip the listing. A live pass must make one for the next pass.
        const canAskWatch = changes !== undefined && !isLive && base?.watch === earlierWatch;
        const fromWatch = canAskWatch ? changesIn(path, changes, addName) : undefined;
        const partWatch = watch?.paths.includes(path) ? watch : undefined;
        drafts.push(
          fromWatch ??
            await this.#list(path, { base, changes, watch: partWatch, addName }, options),
        );
      }
    } catch (error) {
      watch?.close();
      throw error;
    }
    return withLinks(drafts, files, isLive);
  }

  /** Ends the watches of these listings. The listings stay valid. */
  release(listings: readonly string[]): void {
    this.#cache.release(listings);
  }

  /** Walks over all files of a part, and compares them with the earlier listing. */
  async #list(
    path: string,
    { base, changes, watch, addName }: ListOptions,
    { isLive, signal }: PassOptions,
  ): Promise<Draft> {
    // A listing is a proof only on a file system where every write after a flush changes the ctime.
    const canProve = provesByTime(path);
    const known = canProve ? base?.hashes : undefined;
    const makesProof = isLive && canProve;
    const found = await scan(path, { known, makesProof, changes, addName }, signal);
    // The "doubts" are the paths that may differ from the copy, and `doubtBytes` is their length.
    const { isWhole, doubtBytes } = found;
    const fitsOneList = doubtBytes <= MAX_PATH_LIST_BYTES;
    // A live pass may miss some files, because another pass follows. The last pass must miss none.
    const hasListedEnough = isWhole || isLive;
    const knowsDoubts = known && fitsOneList && hasListedEnough;
    if (!isWhole) watch?.close();
    // After a flush, each further write changes a ctime, so that the next pass sees it.
    const willReadFiles = doubtBytes > 0;
    if (makesProof && willReadFiles) await flushAll([path]);
    const listing = { path, hashes: Float64Array.from(found.hashes).sort(), watch };
    const servesNextPass = makesProof || watch !== undefined;
    return {
      // Without a list of doubts, the pass treats every file as changed.
      doubts: knowsDoubts ? found.doubts : undefined,
      listing: servesNextPass ? this.#cache.keep(listing) : NO_LISTING,
      isWatched: watch !== undefined,
      holes: found.holes || !isWhole,
    };
  }
}

/** Starts one watch for the parts that are folders, if their file systems report all changes. */
function maybeWatch(parts: readonly Part[], signal: AbortSignal): Promise<Watch | undefined> {
  const folders = parts
    .map((part) => part.path)
    .filter((path) => Deno.statSync(path).isDirectory && notifies(path));
  return Watch.maybeStart(folders, signal);
}
