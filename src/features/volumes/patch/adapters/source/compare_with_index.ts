/**
 * Finds out whether data is still what its last patch has sent. A boot lies in between, after which
 * no stamp is a proof, so every block is read. The index stays as it is.
 */
import type { BytePath } from "../../../disks/adapters/byte_paths.ts";
import { blocksOf } from "../files/blocks.ts";
import { keyOfFacts, mtimeInKey } from "../files/status.ts";
import type { Trees } from "../files/trees.ts";
import type { Compared, CompareJob } from "../jobs.ts";
import type { Line } from "../line.ts";
import { CopyIndex, type Row } from "./copy_index.ts";
import { fileNameOf, sourceTrees } from "./source.ts";

const BLOCKS_PER_BREATH = 32;

interface Comparison {
  readonly trees: Trees;
  readonly index: CopyIndex;
  readonly line: Line;
}

export async function compareWithIndex(job: CompareJob, line: Line): Promise<Compared> {
  const locals = job.paths.map((path) => Deno.realPathSync(path));
  using trees = sourceTrees(locals, locals.map(fileNameOf));
  using index = new CopyIndex(job.index);
  const unchanged: boolean[] = [];
  for (const { path } of trees.roots) unchanged.push(await isAsSent({ trees, index, line }, path));
  return { unchanged };
}

/** Whether the entry, and all below it, is as the index has it. */
async function isAsSent(comparison: Comparison, path: BytePath): Promise<boolean> {
  const { trees, index, line } = comparison;
  await line.breathe();
  const row = index.get(path);
  const status = trees.status(path);
  if (!row || row.type !== status?.type) return false;
  const { folder, name } = trees.spotOf(path)!;
  const facts = folder.facts(name, status);
  if (row.type === "folder") {
    // A file that has come and gone leaves only a new time on its folder.
    const hasSameFacts = keyOfFacts({ ...facts, mtime: mtimeInKey(row.facts) }) === row.facts;
    return hasSameFacts && await hasSameEntries(comparison, path);
  }
  if (keyOfFacts(facts) !== row.facts) return false;
  return row.type !== "file" || await hasSameBlocks(comparison, row);
}

async function hasSameEntries(comparison: Comparison, folder: BytePath): Promise<boolean> {
  const names = comparison.trees.namesIn(folder);
  if (names.length !== comparison.index.countIn(folder)) return false;
  for (const name of names) {
    if (!await isAsSent(comparison, `${folder}/${name}`)) return false;
  }
  return true;
}

async function hasSameBlocks({ trees, index, line }: Comparison, row: Row): Promise<boolean> {
  const spot = trees.spotOf(row.path);
  using file = spot?.folder.readFile(spot.name);
  if (file?.status().size !== row.size) return false;
  const hashes = index.hashesOf(row.path);
  for (const block of blocksOf(file, { start: 0, end: row.size })) {
    if (block.hash !== hashes[block.index]) return false;
    if (block.index % BLOCKS_PER_BREATH === 0) await line.breathe();
  }
  return true;
}
