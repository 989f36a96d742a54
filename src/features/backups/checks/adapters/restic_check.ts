/** Runs `restic check`, and finds the repository's bad files in its error output. */
import { withoutFileNames } from "../../repository/adapters/restic_words.ts";
import { shortResticId } from "../../repository/model/restic_ids.ts";
import type { RepositoryReader } from "../../repository/adapters/repository_reader.ts";

const MISSING_PACK = /^pack ([0-9a-f]+): does not exist/;
const CUT_PACK = /^pack ([0-9a-f]+): unexpected file size: got (\d+)/;
const CHANGED_PACK =
  /^(?:Pack ID does not match, want|pack) ([0-9a-f]+)(?:, got| contains \d+ errors)/;
const FAILED_DOWNLOAD = /download error|failed to download/;
/** From 0.17 on, restic names a pack that it has given up on, and goes on with the others. */
const GIVEN_UP_PACK = /^(?:Load\(|download error: cached file )<data\/([0-9a-f]{8})(?!.*retrying)/;
const BAD_INDEX = /error loading index ([0-9a-f]+)/;
const BAD_TREE = /^error for tree /;
const UNINDEXED_BLOB = /\bblob ([0-9a-f]{8})[0-9a-f]*:? not found in index/;
/** restic prints this after it has compared the index with the packs. */
const PACKS_ARE_CHECKED = /^check snapshots, trees/;

export interface CheckOutcome {
  /** The error with which restic has failed, or undefined if the check has passed. */
  readonly failure: unknown;
  /** Whether restic has done all that it was asked to. */
  readonly isComplete: boolean;
  /** The present size of each pack that is cut short, by its short id. */
  readonly cutPackSizes: ReadonlyMap<string, number>;
  /** For each tree with data that the index lacks, the short id of one such blob. */
  readonly unindexedBlobs: ReadonlySet<string>;
}

/** Only compares the index with the list of packs. Notes the bad files in the reader. */
export function checkPackList(reader: RepositoryReader): Promise<CheckOutcome> {
  return runCheck(reader, [], { until: PACKS_ARE_CHECKED });
}

/** Checks the index, the snapshots and their trees. Notes the bad files in the reader. */
export function checkFiles(
  reader: RepositoryReader,
  flags: readonly string[] = [],
): Promise<CheckOutcome> {
  return runCheck(reader, flags);
}

async function runCheck(
  reader: RepositoryReader,
  flags: readonly string[],
  options: { readonly until?: RegExp } = {},
): Promise<CheckOutcome> {
  const errors = new CheckErrors(reader);
  let failure: unknown;
  try {
    const onError = (line: string): void => errors.add(line);
    await reader.command(["check", "--with-cache", ...flags], { ...options, onError });
  } catch (error) {
    failure = error;
  }
  await verifyIndexes(reader, errors.badIndexes);
  return {
    failure,
    isComplete: !failure || errors.hasCheckedEverything(),
    cutPackSizes: errors.cutPackSizes,
    unindexedBlobs: errors.unindexedBlobs,
  };
}

/** Reads the index files whose ids begin with one of the prefixes, and notes the bad ones. */
async function verifyIndexes(reader: RepositoryReader, prefixes: readonly string[]): Promise<void> {
  if (prefixes.length === 0) return;
  const ids = await reader.list("index");
  await reader.verify("index", ids.filter((id) => prefixes.some((start) => id.startsWith(start))));
}

/** Collects the facts in the error output of one `restic check`, line by line. */
class CheckErrors {
  readonly cutPackSizes = new Map<string, number>();
  readonly unindexedBlobs = new Set<string>();
  /** The ids of the index files that restic could not load. They can be short. */
  readonly badIndexes: string[] = [];
  readonly #reader: RepositoryReader;
  readonly #givenUpPacks = new Set<string>();
  #hasFailedDownload = false;
  /** Whether restic has printed the summary with which a failed check ends. */
  #hasFinalLine = false;
  /** Whether a blob is noted already for the tree that the present lines are about. */
  #hasBlobOfThisTree = false;

  constructor(reader: RepositoryReader) {
    this.#reader = reader;
  }

  add(rawLine: string): void {
    const line = withoutFileNames(rawLine);
    this.#noteUnindexedBlob(line);
    this.#noteBadPack(line);
    const index = BAD_INDEX.exec(line)?.[1];
    if (index) this.badIndexes.push(index);
    const givenUpPack = GIVEN_UP_PACK.exec(line)?.[1];
    if (givenUpPack) this.#givenUpPacks.add(givenUpPack);
    if (FAILED_DOWNLOAD.test(line)) this.#hasFailedDownload = true;
    if (line.includes("repository contains errors")) this.#hasFinalLine = true;
  }

  /** Whether a failed run has reached its end, and has skipped only packs that are known as bad. */
  hasCheckedEverything(): boolean {
    if (!this.#hasFinalLine || this.badIndexes.length > 0) return false;
    if (!this.#hasFailedDownload) return true;
    return this.#givenUpPacks.size > 0 && this.#givenUpPacks.isSubsetOf(this.#reader.bad);
  }

  /** Keeps only the first blob of each tree, which is enough to find the tree's snapshots. */
  #noteUnindexedBlob(line: string): void {
    if (BAD_TREE.test(line)) this.#hasBlobOfThisTree = false;
    const blob = UNINDEXED_BLOB.exec(line)?.[1];
    if (blob === undefined || this.#hasBlobOfThisTree) return;
    this.unindexedBlobs.add(blob);
    this.#hasBlobOfThisTree = true;
  }

  #noteBadPack(line: string): void {
    const missing = MISSING_PACK.exec(line)?.[1];
    if (missing) this.#reader.note({ Kind: "pack", ID: missing, Flaw: "missing" });

    // A failed download says nothing about the pack's bytes.
    const changed = CHANGED_PACK.exec(line)?.[1];
    if (changed && !FAILED_DOWNLOAD.test(line)) {
      this.#reader.note({ Kind: "pack", ID: changed, Flaw: "changed" });
    }

    const [, cut, size] = CUT_PACK.exec(line) ?? [];
    if (cut) {
      this.#reader.note({ Kind: "pack", ID: cut, Flaw: "cut" });
      this.cutPackSizes.set(shortResticId(cut), Number(size));
    }
  }
}
