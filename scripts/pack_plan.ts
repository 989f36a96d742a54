/** Decides which chunks share a pack. A command pays for each file, and for each byte in it. */
import type { Chunk } from "./chunks.ts";

/** The source files that commands load. A file stands for itself and its imports. */
export interface Usage {
  readonly always: readonly string[];
  /** The further files of each frequent command. */
  readonly often: readonly (readonly string[])[];
}

/** Loading one more file takes as long as loading this many bytes. */
const FILE_BYTES = 40_000;
/** The same for the launcher's check of a file, which every command pays. */
const CHECK_BYTES = 400;
/** A frequent command counts as much as this many others. */
const OFTEN_WEIGHT = 30;

/**
 * The share of these costs that counts in each round of joining. So the packs that fit best are
 * joined first, and a large pack does not grow by one small chunk after another.
 */
const ROUNDS = [1 / 1024, 1 / 256, 1 / 64, 1 / 16, 1 / 4, 1];

/** One way to run the program. */
interface Run {
  readonly weight: number;
  readonly chunks: ReadonlySet<Chunk>;
}

interface Pack {
  readonly chunks: readonly Chunk[];
  readonly bytes: number;
  /** The runs that load it. */
  readonly runs: ReadonlySet<Run>;
}

/**
 * Returns the chunks of each pack. The first pack has those that every command needs.
 * @throws Error if the bundle lacks a file of `usage`
 */
export function planPacks(chunks: readonly Chunk[], usage: Usage): (readonly Chunk[])[] {
  const byName = new Map(chunks.map((chunk) => [chunk.name, chunk]));
  const namesWith = (paths: readonly string[]) => paths.flatMap((path) => entriesOf(path, chunks));
  const always = withNeeds(namesWith(usage.always), byName);
  const entries = new Set(chunks.flatMap(({ loads }) => loads));
  const runs: Run[] = [
    ...usage.often.map((paths) => ({
      weight: OFTEN_WEIGHT,
      chunks: withNeeds(namesWith(paths), byName),
    })),
    ...[...entries].map((name) => ({ weight: 1, chunks: withNeeds([name], byName) })),
  ];
  const singles = chunks.filter((chunk) => !always.has(chunk)).map((chunk): Pack => ({
    chunks: [chunk],
    bytes: chunk.text.length,
    runs: new Set(runs.filter((run) => run.chunks.has(chunk))),
  }));
  const checkBytes = CHECK_BYTES * weightOf(runs);
  let packs = singles;
  for (const share of ROUNDS) packs = merged(packs, share * FILE_BYTES, share * checkBytes);
  return [[...always], ...packs.map((pack) => pack.chunks)];
}

/** The name of the chunk with this source file, and those of the chunks that pass on its exports. */
function entriesOf(path: string, chunks: readonly Chunk[]): string[] {
  const found = chunks.find(({ sources }) => sources.includes(path));
  if (!found) throw new Error(`the bundle has no ${path}: adapt USAGE in bundle.ts`);
  const prefix = path.replace(/^.*\/|\.ts$/g, "") + "-";
  const passOn = chunks.filter(({ name, sources, needs }) =>
    sources.length === 0 && name.startsWith(prefix) && needs.includes(found.name)
  );
  return [found, ...passOn].map(({ name }) => name);
}

function withNeeds(names: readonly string[], byName: ReadonlyMap<string, Chunk>): Set<Chunk> {
  const found = new Set(names.map((name) => byName.get(name)!));
  for (const { needs } of found) {
    for (const name of needs) if (byName.has(name)) found.add(byName.get(name)!);
  }
  return found;
}

/** Begins with the most used packs, and joins each with the one where that saves the most. */
function merged(given: readonly Pack[], fileBytes: number, checkBytes: number): Pack[] {
  const packs: Pack[] = [];
  for (const pack of given.toSorted((a, b) => weightOf(b.runs) - weightOf(a.runs))) {
    const savings = packs.map((other) => savedBytes(other, pack, fileBytes) + checkBytes);
    const best = savings.indexOf(Math.max(0, ...savings));
    if (best < 0) packs.push(pack);
    else packs[best] = joined(packs[best]!, pack);
  }
  return packs;
}

/** The runs that need both packs save a file, and the others load bytes in vain. */
function savedBytes(a: Pack, b: Pack, fileBytes: number): number {
  const both = weightOf(a.runs.intersection(b.runs));
  const inVain = (weightOf(a.runs) - both) * b.bytes + (weightOf(b.runs) - both) * a.bytes;
  return both * fileBytes - inVain;
}

function joined(a: Pack, b: Pack): Pack {
  return {
    chunks: [...a.chunks, ...b.chunks],
    bytes: a.bytes + b.bytes,
    runs: a.runs.union(b.runs),
  };
}

function weightOf(runs: Iterable<Run>): number {
  let sum = 0;
  for (const { weight } of runs) sum += weight;
  return sum;
}
