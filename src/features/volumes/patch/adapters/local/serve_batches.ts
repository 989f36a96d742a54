/** The job of a helper that compares files of two trees, byte by byte. */
import type { BytePath } from "../../../disks/adapters/byte_paths.ts";
import { type OpenFile, piecesOf } from "../files/open_file.ts";
import { keyOfFacts } from "../files/status.ts";
import { Trees } from "../files/trees.ts";
import type { Batch, EqualFilesJob } from "../jobs.ts";
import type { Line } from "../line.ts";
import { readBoth } from "./read_both.ts";

export async function serveBatches(job: EqualFilesJob, line: Line): Promise<never> {
  using first = new Trees([{ path: "0", local: Deno.realPathSync(job.trees[0]) }]);
  using second = new Trees([{ path: "0", local: Deno.realPathSync(job.trees[1]) }]);
  while (true) {
    const paths: BytePath[] = [];
    for (const path of (await line.fromAgent<Batch>()).paths) {
      await line.breathe();
      // A file that cannot be read differs, so that a restore replaces it.
      if (await isEqual([first, second], `0${path}`, line).catch(() => false)) paths.push(path);
    }
    await line.tell({ result: { paths } });
  }
}

interface Compared extends Disposable {
  readonly file: OpenFile;
  readonly size: number;
  readonly facts: string;
}

/** Undefined unless the path leads to a file. */
function maybeOpen(trees: Trees, path: BytePath): Compared | undefined {
  const spot = trees.spotOf(path);
  const file = spot?.folder.readFile(spot.name);
  if (!file) return undefined;
  const status = file.status();
  const facts = keyOfFacts(file.facts(status));
  return { file, size: status.size, facts, [Symbol.dispose]: () => file[Symbol.dispose]() };
}

async function isEqual(trees: [Trees, Trees], path: BytePath, line: Line): Promise<boolean> {
  using one = maybeOpen(trees[0], path);
  using other = maybeOpen(trees[1], path);
  if (!one || !other || one.size !== other.size || one.facts !== other.facts) return false;
  for (const piece of piecesOf({ start: 0, end: one.size })) {
    const [bytes, otherBytes] = readBoth(one.file, other.file, piece);
    if (!bytes.equals(otherBytes)) return false;
    await line.breathe();
  }
  return true;
}
