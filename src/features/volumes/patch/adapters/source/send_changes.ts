/** Sends the orders that make the target's entries equal to the due ones, and updates the index. */
import type { BytePath } from "../../../disks/adapters/byte_paths.ts";
import type { OpenFile } from "../files/open_file.ts";
import { keyOfFacts } from "../files/status.ts";
import type { Status } from "../../../disks/adapters/file_status.ts";
import { parentOf, partOf } from "../files/trees.ts";
import { type DuePath, RANKS } from "./copy_index.ts";
import { type FoundEntry, recordEntry, rowOf } from "./found_entry.ts";
import { baseOf, sendNames } from "./send_file.ts";
import type { Source } from "./source.ts";
import { isSettled } from "./stamp_proofs.ts";
import { checkRoot } from "./walk_changes.ts";

/** Gives the target the content of a file, and notes that in the index. */
export type SendContent = (entry: FoundEntry, file: OpenFile) => Promise<void>;

export interface Sending {
  readonly sendContent: SendContent;
  /** Set while the app waits. No time is then spent on what only a later round needs. */
  readonly isPaused: boolean;
}

/** @param fromRank leaves the due paths of lower ranks for a later call */
export async function sendChanges(
  source: Source,
  sending: Sending,
  fromRank: number = RANKS.folder,
): Promise<void> {
  for (let due; (due = source.index.takeDue(fromRank));) {
    await source.breathe();
    await sendDue(source, due, sending);
  }
}

/** The entry can have changed since the walk, so only its present status counts. */
async function sendDue(source: Source, due: DuePath, sending: Sending): Promise<void> {
  const { trees } = source;
  const { path } = due;
  if (trees.isRoot(path)) checkRoot(source, path);
  if (!hasParent(source, path)) return;
  const status = trees.status(path);
  if (!status) return sendRemoval(source, due);
  const names = namesOf(source, path, status);
  const spot = trees.spotOf(path);
  // The next round finds a folder that has just been removed.
  if (!spot) return;
  const { folder, name } = spot;
  const found = { names, status, isProven: isSettled(status) };
  if (status.type !== "file") {
    const send = status.type === "folder" ? sendFolder : sendSpecial;
    return send(source, { ...found, facts: folder.facts(name, status) });
  }
  using file = folder.readFile(name, status.id);
  // The next round finds a file that has just been replaced.
  if (!file) return;
  const facts = file.facts(status);
  markOthersSent(source, names);
  if (!source.provesByTime[partOf(path)]) writeBackOthers(source, names);
  // To prove a file takes a wait for its writes and a flush of its pages, which no pause affords.
  const mayProve = !sending.isPaused && found.isProven && source.provesByTime[partOf(path)]!;
  const isProven = mayProve && await source.proofs.awaitWrites(status);
  await sending.sendContent({ names, status, facts, isProven }, file);
}

/** Whether the target has the folder of the path. If not, the next round finds both. */
const hasParent = ({ trees, index }: Source, path: BytePath): boolean =>
  trees.isRoot(path) || index.isFolder(parentOf(path));

/** All names that the entry has in the data, with `path` first. */
function namesOf(source: Source, path: BytePath, { links, inode, id }: Status): BytePath[] {
  if (links === 1) return [path];
  const { trees, index } = source;
  const candidates = [path, ...index.pathsOfInode(inode), ...index.duePathsOfInode(inode)];
  const isName = (name: BytePath) =>
    name === path || (hasParent(source, name) && trees.status(name)?.id === id);
  return [...new Set(candidates)].filter(isName);
}

/** Must wait until the entry is sure to be sent. Otherwise each other name gets its own turn. */
function markOthersSent({ index }: Source, names: readonly BytePath[]): void {
  for (const name of names.slice(1)) index.markSent(name);
}

/** On FUSE, each name has its own cache, whose mapped writes reach the file when it is opened. */
function writeBackOthers({ trees }: Source, names: readonly BytePath[]): void {
  for (const name of names.slice(1)) {
    const spot = trees.spotOf(name);
    spot?.folder.readFile(spot.name)?.[Symbol.dispose]();
  }
}

function sendRemoval({ index, send }: Source, due: DuePath): void {
  if (due.rank !== RANKS.gone) return index.markDue({ ...due, rank: RANKS.gone, growth: 0 });
  if (!index.get(due.path)) return;
  send({ kind: "remove", path: due.path });
  index.remove(due.path);
}

function sendFolder({ index, send }: Source, entry: FoundEntry): void {
  const row = rowOf(entry, entry.names[0]!, "");
  if (index.get(row.path)?.facts !== row.facts) {
    send({ kind: "folder", path: row.path, facts: entry.facts });
  }
  index.put(row);
}

function sendSpecial(source: Source, entry: FoundEntry): void {
  const { names, facts } = entry;
  markOthersSent(source, names);
  const base = baseOf(source, entry);
  if (base?.facts === keyOfFacts(facts) && sendNames(source, entry, base)) {
    return recordEntry(source, entry, { copy: base.copy });
  }
  source.send({ kind: "special", names, facts });
  recordEntry(source, entry, {});
}
