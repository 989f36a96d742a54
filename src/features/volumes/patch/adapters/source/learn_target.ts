/**
 * Asks the target what its trees really hold, and corrects the index by the answers. The next round
 * then mends each difference like any other change.
 */
import { type BytePath, isWithin, unpacked } from "../../../disks/adapters/byte_paths.ts";
import { blocksIn, hashesOfBytes, NO_HASH } from "../files/blocks.ts";
import { keyOfFacts } from "../files/status.ts";
import { partOf } from "../files/trees.ts";
import { Description, type Holdings, type Question } from "../messages.ts";
import { type Row, UNREAD } from "./copy_index.ts";
import { newCopyName } from "./found_entry.ts";
import { type Source, suspect } from "./source.ts";
import { markTouched } from "./walk_changes.ts";

export const MAX_QUESTIONS = 200;
/** The hashes of 4 GiB, which take 2 MiB. */
const MAX_BLOCKS = 256 * 1024;

export interface Answer {
  readonly question: Question;
  readonly entry: Description["entry"];
  /** Of a file, the hashes that were asked for. */
  readonly hashes: BigUint64Array<ArrayBuffer>;
  /** Of a folder, if they were asked for. */
  readonly names: readonly BytePath[];
}

export async function* askTarget(
  { send, line }: Source,
  questions: readonly Question[],
): AsyncGenerator<Answer> {
  send({ kind: "describe", questions });
  for (const question of questions) {
    const pieces: Uint8Array[] = [];
    let description;
    do {
      description = await line.receive(Description);
      pieces.push(description.bytes);
    } while (description.continues);
    const { entry } = description;
    const isFolder = entry?.facts.type === "folder";
    const hashes = isFolder ? new BigUint64Array() : hashesOfBytes(pieces[0]!);
    yield { question, entry, hashes, names: isFolder ? pieces.flatMap(unpacked) : [] };
  }
}

/** Learns the entries in doubt. The target reads their files whole. */
export async function learnDoubts(source: Source, doubts: Holdings["doubts"]): Promise<void> {
  const about = (path: BytePath, wantsNames: boolean, from = 0): Question => {
    return { path, from, count: MAX_BLOCKS, wantsNames };
  };
  const open = doubts.map(({ path, isDeep }) => {
    // The folders around a single file are the target's own matter.
    const root = source.trees.roots[partOf(path)]!.path;
    return isWithin(path, root) ? about(path, isDeep) : about(root, true);
  });
  // The target's inodes can have had other numbers when an earlier patch asked.
  const copyPrefix = newCopyName();
  while (open.length > 0) {
    for await (const answer of askTarget(source, open.splice(-MAX_QUESTIONS))) {
      const { question: { path, from, wantsNames }, entry, names } = answer;
      learn(source, answer, entry && `${copyPrefix} ${entry.id}`);
      if (entry?.facts.type === "file" && from + MAX_BLOCKS < blocksIn(entry.size)) {
        open.push(about(path, false, from + MAX_BLOCKS));
      }
      if (entry?.facts.type !== "folder" || !wantsNames) continue;
      const children = new Set(source.index.childrenOf(path).keys());
      for (const name of names) children.add(`${path}/${name}`);
      for (const child of children) open.push(about(child, true));
    }
  }
}

/**
 * Corrects one row. Returns whether the target's content was not as the index had it.
 * @param copy names the inode on the target. Without it, the row keeps the one that it has.
 */
export function learn(source: Source, answer: Answer, copy?: string): boolean {
  const { index } = source;
  const { question: { path }, entry } = answer;
  const row = index.get(path);
  if (!entry) {
    if (!row) return false;
    index.remove(path);
    suspect(source, path);
    return true;
  }
  if (entry.facts.type === "folder") return learnFolder(source, path, row, keyOfFacts(entry.facts));
  const known = index.hashesOf(path);
  const hashes = withAnswer(known, answer);
  const { type } = entry.facts;
  const hasSameContent = row?.type === type && row.size === entry.size &&
    hashes.every((hash, i) => hash === known[i]);
  const facts = keyOfFacts(entry.facts);
  const isSame = hasSameContent && row.facts === facts;
  if (isSame && !copy) return false;
  const learnt = { path, type, size: entry.size, facts, copy: copy ?? row?.copy ?? newCopyName() };
  // Only the source can tell whether it has the same hard links. It sends all names at once.
  const isLinked = [learnt, row ?? learnt].some(({ copy }) => index.hasOtherName(copy, path));
  index.put({ ...(row ?? UNREAD), ...learnt }, hashes);
  if (!isSame || isLinked) {
    index.distrust(path);
    suspect(source, path);
  }
  return !hasSameContent;
}

function learnFolder(source: Source, path: BytePath, row: Row | undefined, facts: string): boolean {
  if (row?.facts === facts) return false;
  source.index.put({ ...UNREAD, path, type: "folder", size: 0, facts, copy: "" });
  const wasFolder = row?.type === "folder";
  if (wasFolder) markTouched(source, path);
  else suspect(source, path);
  return !wasFolder;
}

/** The hashes of the target's file: those in the answer, and the known ones for its other blocks. */
function withAnswer(known: BigUint64Array, answer: Answer): BigUint64Array<ArrayBuffer> {
  const hashes = new BigUint64Array(blocksIn(answer.entry!.size)).fill(NO_HASH);
  hashes.set(known.subarray(0, hashes.length));
  if (answer.hashes.length > 0) hashes.set(answer.hashes, answer.question.from);
  return hashes;
}
