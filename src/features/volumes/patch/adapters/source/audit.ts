/**
 * Compares a slice of the target's trees with the source, block by block. Each patch goes on where
 * the last one has ended, so in time a copy is compared whole, at a bounded rate. That finds what no
 * patch has done: a failing disk, or a person who has changed the copy.
 */
import { BLOCK_BYTES, blocksIn } from "../files/blocks.ts";
import { partOf } from "../files/trees.ts";
import type { Question } from "../messages.ts";
import type { Cursor } from "./copy_index.ts";
import { askTarget, learn, learnDoubts, MAX_QUESTIONS } from "./learn_target.ts";
import { type Source, suspect } from "./source.ts";

/** The fraction of the time since the last audit that the next one takes, and its limits. */
const FRACTION = 0.005;
const LEAST_MS = 50;
const MOST_MS = 10_000;
/** The time is checked after each request for so many blocks. */
const REQUEST_BLOCKS = 16 * 1024 * 1024 / BLOCK_BYTES;

export const FIRST_CURSOR: Cursor = { path: "", block: 0 };

export const auditMsAfter = (elapsedMs: number): number =>
  Math.min(Math.max(FRACTION * elapsedMs, LEAST_MS), MOST_MS);

interface Audit {
  readonly from: Cursor;
  /** It takes about this long, or ends at the last entry. */
  readonly ms: number;
  /** Whether the source reads its files of the slice too. Otherwise it compares their stamps. */
  readonly readsSource: boolean;
}

/** Returns where the next audit begins. */
export async function audit(source: Source, { from, ms, readsSource }: Audit): Promise<Cursor> {
  const endMs = performance.now() + ms;
  // The tops come first each time, so that an emptied tree is found at once.
  const tops = source.trees.roots.map(({ path }) => ({
    path,
    from: 0,
    count: 0,
    wantsNames: false,
  }));
  let isWhole = await compare(source, tops, readsSource);
  let cursor: Cursor | undefined = from;
  while (isWhole && cursor) {
    const { questions, next } = questionsFrom(source, cursor);
    isWhole = await compare(source, questions, readsSource);
    cursor = next;
    // At least one request, or an audit over a slow link would never get past the tops.
    if (performance.now() >= endMs) break;
  }
  if (isWhole) return cursor ?? FIRST_CURSOR;
  // Damage rarely comes alone.
  await learnDoubts(source, tops.map(({ path }) => ({ path, isDeep: true })));
  return FIRST_CURSOR;
}

/** One request. `next` is undefined after the last entry. */
function questionsFrom(
  { index }: Source,
  cursor: Cursor,
): { questions: Question[]; next: Cursor | undefined } {
  const questions: Question[] = [];
  let blocksLeft = REQUEST_BLOCKS;
  for (const { path, size } of index.rowsFrom(cursor.path, MAX_QUESTIONS + 1)) {
    const from = path === cursor.path ? Math.min(cursor.block, blocksIn(size)) : 0;
    if (questions.length === MAX_QUESTIONS) return { questions, next: { path, block: from } };
    const count = Math.min(blocksIn(size) - from, blocksLeft);
    questions.push({ path, from, count, wantsNames: false });
    blocksLeft -= count;
    if (from + count < blocksIn(size)) return { questions, next: { path, block: from + count } };
  }
  return { questions, next: undefined };
}

/** Returns whether the target has the content that the index says. */
async function compare(
  source: Source,
  questions: readonly Question[],
  readsSource: boolean,
): Promise<boolean> {
  const { index } = source;
  let isWhole = true;
  for await (const answer of askTarget(source, questions)) {
    const { question: { path, from, count }, entry } = answer;
    if (learn(source, answer) || !entry) {
      isWhole = false;
    } else if (entry.facts.type === "folder") {
      isWhole &&= entry.size === index.countIn(path);
    } else if (from + count >= blocksIn(entry.size)) {
      // A change of the source's file can have left no trace. A walk reads what no stamp proves.
      if (readsSource) index.distrust(path);
      if (readsSource || source.provesByTime[partOf(path)]) suspect(source, path);
    }
  }
  return isWhole;
}
