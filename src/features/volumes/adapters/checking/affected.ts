/** Finds a repository's bad files, and the snapshots that need them. */
import { FleetError } from "../../../../base/errors.ts";
import { shortId, unlessDamaged } from "./reader.ts";
import type { Reader } from "./reader.ts";

const MISSING = /^pack ([0-9a-f]+): does not exist/;
const CUT = /^pack ([0-9a-f]+): unexpected file size: got (\d+)/;
const CHANGED = /^(?:Pack ID does not match, want|pack) ([0-9a-f]+)(?:, got| contains \d+ errors)/;
const BAD_INDEX = /error loading index ([0-9a-f]+)/;
const PACKS_ARE_CHECKED = /^check snapshots, trees/;
const FROM_INDEX = /^some pack files are missing/;
const HIT = /^ \.\.\. (in|which belongs to) snapshot ([0-9a-f]{8})/;
/** The ids for one run of restic. */
const MAX_IDS = 5_000;

export interface Checked {
  /** Why restic has failed, if it has. */
  readonly failure: unknown;
  /** Whether restic has done all that it was asked to. */
  readonly isComplete: boolean;
  /** The present size of each cut pack, by its short id. */
  readonly sizes: ReadonlyMap<string, number>;
}

/** Runs `restic check`, and notes the bad files. `packs` only compares the index with the packs. */
export async function checkFiles(
  reader: Reader,
  depth: "packs" | readonly string[],
): Promise<Checked> {
  const sizes = new Map<string, number>();
  const indexes: string[] = [];
  let [hasEnded, hasSkipped] = [false, false];
  const onError = (line: string): void => {
    const [missing, changed, index] = [MISSING, CHANGED, BAD_INDEX].map((re) => re.exec(line)?.[1]);
    const [, cut, size] = CUT.exec(line) ?? [];
    const isUnread = /download error|failed to download/.test(line);
    if (missing) reader.note({ Kind: "pack", ID: missing, Flaw: "missing" });
    if (changed && !isUnread) reader.note({ Kind: "pack", ID: changed, Flaw: "changed" });
    if (cut) reader.note({ Kind: "pack", ID: cut, Flaw: "cut" });
    if (cut) sizes.set(shortId(cut), Number(size));
    if (index) indexes.push(index);
    hasSkipped ||= isUnread || index !== undefined;
    hasEnded ||= line.includes("repository contains errors");
  };
  const failure = await reader.command(
    ["check", "--with-cache", ...depth === "packs" ? [] : depth],
    {
      onError,
      ...(depth === "packs" && { until: PACKS_ARE_CHECKED }),
    },
  ).then(() => undefined, (error: unknown) => error);
  const all = indexes.length > 0 ? await reader.list("index") : [];
  await reader.verify("index", all.filter((id) => indexes.some((named) => id.startsWith(named))));
  return { failure, isComplete: !failure || (hasEnded && !hasSkipped), sizes };
}

function* batches(ids: readonly string[]): Iterable<readonly string[]> {
  for (let at = 0; at < ids.length; at += MAX_IDS) yield ids.slice(at, at + MAX_IDS);
}

/**
 * Those of the snapshots that need a bad file, or data that the index lacks. A bad pack counts as
 * wholly lost, except for the bytes that `sizes` leaves it.
 */
export async function damagedAmong(
  reader: Reader,
  snapshots: readonly string[],
  sizes: Checked["sizes"] = new Map(),
): Promise<Set<string>> {
  // restic opens no snapshot then.
  if (reader.bad.values().some(({ Kind }) => Kind === "index")) return new Set(snapshots);
  const damaged = new Set<string>();
  for (const batch of batches(snapshots)) {
    for (const id of await withBrokenTrees(reader, batch)) damaged.add(id);
  }
  const rest = snapshots.filter((id) => !damaged.has(id));
  const packs = [...reader.bad.values()].filter(({ Kind }) => Kind === "pack");
  if (rest.length === 0 || packs.length === 0) return damaged;
  const ids = packs.map(({ ID }) => shortId(ID));
  // `find --pack` fails if it cannot read the pack's end. Each index costs a run of restic.
  const users = await usersOf(reader, rest, "--pack", ids)
    .catch(async () => usersOf(reader, rest, "--blob", await blobsIn(reader, ids, sizes)));
  return damaged.union(users);
}

/** `stats` fails at the first tree or blob that it cannot find, so halving names the snapshots. */
async function withBrokenTrees(reader: Reader, ids: readonly string[]): Promise<string[]> {
  if (await reader.command(["stats", "--mode", "raw-data", ...ids]).catch(unlessDamaged)) return [];
  if (ids.length === 1) return [...ids];
  return [
    ...await withBrokenTrees(reader, ids.slice(0, ids.length >> 1)),
    ...await withBrokenTrees(reader, ids.slice(ids.length >> 1)),
  ];
}

/** Those of the snapshots whose files need one of these packs or blobs. */
export async function usersOf(
  reader: Reader,
  snapshots: readonly string[],
  kind: "--pack" | "--blob",
  ids: readonly string[],
): Promise<Set<string>> {
  const users = new Set<string>();
  let [isTree, isUnread] = [false, false];
  const onLine = (line: string): void => {
    if (line.startsWith("Found ")) isTree = line.startsWith("Found tree");
    const [, how, id = ""] = HIT.exec(line) ?? [];
    // All trees of these snapshots have just been read, also those in a bad pack.
    if (how === "in" && !isTree && snapshots.includes(id)) users.add(id);
    isUnread ||= how === "which belongs to";
  };
  // restic 0.12.0 passes over a missing pack without a word.
  let isSkipped = kind === "--pack" && ids.some((id) => reader.bad.get(id)?.Flaw === "missing");
  const onError = (line: string): void => void (isSkipped &&= !FROM_INDEX.test(line));
  for (const some of batches(snapshots)) {
    const among = some.map((id) => `--snapshot=${id}`);
    for (const batch of batches(ids)) {
      await reader.command(["find", ...among, kind, ...batch], { onLine, onError });
    }
  }
  if (isUnread || isSkipped) {
    throw new FleetError("unavailable", "restic could not search all snapshots");
  }
  return users;
}

interface Index {
  readonly packs:
    | readonly {
      readonly id: string;
      readonly blobs: readonly { id: string; type: string; offset: number; length: number }[];
    }[]
    | null;
}

async function blobsIn(
  reader: Reader,
  packs: readonly string[],
  sizes: Checked["sizes"],
): Promise<string[]> {
  const [wanted, lost] = [new Set(packs), [] as string[]];
  for (const index of await reader.list("index")) {
    // An index is one line of many megabytes.
    const { readable, writable: output } = new TransformStream<Uint8Array>();
    const [, text] = await Promise.all([
      reader.command(["cat", "index", index, "--quiet"], { output }),
      new Response(readable).text(),
    ]);
    for (const { id, blobs } of (JSON.parse(text) as Index).packs ?? []) {
      const size = sizes.get(shortId(id)) ?? 0;
      for (const blob of wanted.delete(shortId(id)) ? blobs : []) {
        if (blob.type === "data" && blob.offset + blob.length > size) lost.push(blob.id);
      }
    }
    if (wanted.size === 0) break;
  }
  return lost;
}
