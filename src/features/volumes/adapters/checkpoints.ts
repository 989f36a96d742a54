/**
 * The copy of a stack's data that a safe update makes on the same node. It is a draft until its
 * last pass, and then set-aside data like any other. So renames alone can bring it back.
 */
import { basename, dirname } from "node:path";
import { syncDirectory } from "../../../adapters/host/replace_file.ts";
import { FleetError, messageOf } from "../../../base/errors.ts";
import { NewestWins } from "../../../base/newest_wins.ts";
import { dataTitle } from "../../../model/task_data.ts";
import type { CheckpointRequest } from "../model/checkpoint.ts";
import { removeAside, replaceData } from "./aside.ts";
import type { AsideNote } from "./aside.ts";
import type { LocalVolume } from "./engine_volumes.ts";
import { copyTree, discardTree, exists, flush, namesIn, removeTree, sizeOf } from "./folders.ts";
import { Listings } from "./listings.ts";
import { forgetSent } from "./moved_away.ts";
import type { NodeVolumes } from "./node_volumes.ts";
import { keyOf, readNote, writeNote } from "./own_folder.ts";
import { copyFolder } from "./rsync.ts";
import { DISK_FULL, SPARE_BYTES } from "./space.ts";
import { checkReplaceable, isMountPoint, parkingFor, stage } from "./swap.ts";
import { disk as diskSpace } from "../../../adapters/health/machine.ts";
import { gigabytes } from "../../../base/quantities.ts";

/** The second pass catches up with the changes during the first, which can take hours. */
const LIVE_PASSES = 2;
/** Room for a restore's journal and the old version's start, if the new one has filled the disk. */
const BALLAST_BYTES = 32 * 1024 * 1024;

interface Note extends AsideNote {
  readonly stack: string;
  /** Where the checkpoint is once it is whole: in its entry, or beside data on another disk. */
  readonly tree: string;
  /** Set if the file system can clone the data, so that no copy is needed before the stop. */
  readonly clones: boolean;
}

/** A folder in `aside`, with its note. */
interface Entry {
  readonly folder: string;
  readonly note: Note;
}

const draftOf = ({ tree }: Note): string => `${tree}.part`;
const ballastOf = ({ folder }: Entry): string => `${folder}/ballast`;
const receiptOf = ({ folder }: Entry): string => `${folder}/restored`;

export class Checkpoints {
  readonly #volumes: NodeVolumes;
  readonly #listings = new Listings();
  /** The listing that each draft was last compared with. A restart forgets them on purpose. */
  readonly #bases = new Map<string, string>();
  /** A new leader's call replaces the old leader's. */
  readonly #work = new NewestWins();

  constructor(volumes: NodeVolumes) {
    this.#volumes = volumes;
  }

  /**
   * Copies the data while it is in use. The stack's earlier checkpoints go afterwards, unless the
   * new one needs their room.
   * @throws FleetError invalid without room; conflict, not-found, unavailable
   */
  copy(request: CheckpointRequest, caller: AbortSignal): Promise<void> {
    return this.#alone(request, caller, async (own, signal) => {
      const all: [LocalVolume, Entry][] = [];
      for (const name of request.names) {
        await this.#volumes.refuseStrangers(name, signal);
        const data = await this.#volumes.data.find(name, signal);
        checkReplaceable(data.folder);
        all.push([data, entryOf(own, name, request.at) ?? await newEntry(own, data, request)]);
      }
      const earlier = entriesIn(own).filter(({ folder, note }) =>
        note.stack === request.stack && !folder.endsWith(`@${request.at}`)
      );
      const isTight = await checkRoom(all, earlier, signal);
      for (const entry of isTight ? earlier : []) await this.#remove(entry);
      if (all[0]) await Deno.writeFile(ballastOf(all[0][1]), new Uint8Array(BALLAST_BYTES));
      const slow = all.filter(([data, { note }]) => !note.clones && !isFile(data));
      for (let pass = 0; pass < LIVE_PASSES; pass++) {
        for (const [data, { note }] of slow) await this.#pass(data.folder, note, true, signal);
      }
      for (const [, { note }] of slow) await flush(draftOf(note));
      for (const entry of isTight ? [] : earlier) await this.#remove(entry);
    });
  }

  /**
   * Completes the checkpoints, and returns when they are on the disk.
   * @throws FleetError conflict while a container uses the data; as {@link copy}
   */
  finish(request: CheckpointRequest, caller: AbortSignal): Promise<void> {
    return this.#alone(request, caller, async (own, signal) => {
      const open = request.names.map((name) => ({ name, ...mustHave(own, name, request.at) }));
      await this.#volumes.readAll(open.map(({ name }) => name), "unused", async (paths) => {
        for (const [i, { folder, note }] of open.entries()) {
          const path = paths[i]!;
          // The leader has not heard of an earlier end, and tasks may have run since.
          if (exists(note.tree)) {
            writeNote(`${folder}/note.json`, { ...note, parked: undefined });
            await Deno.rename(note.tree, draftOf(note));
          }
          if (isFile({ folder: path })) await copyTree(path, draftOf(note));
          else if (!note.clones || !await clone(path, draftOf(note))) {
            await this.#pass(path, note, false, signal);
          }
          await flush(draftOf(note));
        }
      }, signal);
      for (const { folder, note } of open) {
        await Deno.rename(draftOf(note), note.tree);
        syncDirectory(dirname(note.tree));
        writeNote(`${folder}/note.json`, { ...note, parked: note.tree });
        this.#bases.delete(note.tree);
      }
    });
  }

  /** @throws FleetError not-found if {@link restore} would lack a checkpoint; conflict, invalid */
  check({ names, at, ...request }: CheckpointRequest, caller: AbortSignal): Promise<void> {
    return this.#alone(request, caller, async (own, signal) => {
      for (const name of names) {
        await this.#volumes.refuseStrangers(name, signal);
        const [entry, data] = [whole(own, name, at), await this.#volumes.data.locate(name, signal)];
        if (data && !exists(receiptOf(entry))) checkReplaceable(data.folder);
      }
    });
  }

  /**
   * Sets the present data aside, and puts the checkpoints in its place. Safe to repeat.
   * @throws FleetError conflict while a container uses the data; not-found
   */
  restore({ names, at, ...request }: CheckpointRequest, caller: AbortSignal): Promise<void> {
    const { data: local, engine } = this.#volumes;
    return this.#alone(request, caller, async (own, signal) => {
      for (const name of names) {
        const entry = whole(own, name, at);
        if (exists(receiptOf(entry))) continue;
        await removeTree(ballastOf(entry));
        if (!await local.locate(name, signal)) {
          await engine.ensure(name, entry.note.labels ?? {}, signal);
        }
        const data = (await local.locate(name, signal))!;
        await local.checkUnused(data, signal);
        const staged = await stage(entry.note.tree, data.folder, "checkpoint");
        await local.checkUnused(data, signal);
        signal.throwIfAborted();
        await forgetSent(own, name);
        const now = new Date().toISOString();
        const receipt = { path: receiptOf(entry), value: now };
        const note = { labels: data.labels };
        await engine.whileInPlace(() =>
          replaceData(own, { name, at: now, note, path: data.folder, staged, receipt })
        );
      }
    });
  }

  /** Deletes the checkpoints of an update that has not used them, or has restored them. */
  drop({ names, at, ...request }: CheckpointRequest, caller: AbortSignal): Promise<void> {
    return this.#alone(request, caller, async (own) => {
      for (const entry of names.flatMap((name) => entryOf(own, name, at) ?? [])) {
        await this.#remove(entry);
      }
    });
  }

  /** Deletes what no leader has dropped in time. Whole checkpoints expire as set-aside data. */
  async expire(nowMs: number, signal: AbortSignal): Promise<void> {
    const own = await this.#volumes.engine.ownFolder(signal).catch(() => undefined);
    for (const entry of own === undefined ? [] : entriesIn(own)) {
      if (Date.parse(entry.note.until!) <= nowMs) await this.#remove(entry);
    }
  }

  async #remove({ folder, note }: Entry): Promise<void> {
    this.#bases.delete(note.tree);
    // Without `parked`, half-deleted data on another disk is not offered for a restore.
    const isBeside = note.tree !== `${folder}/data`;
    if (isBeside) writeNote(`${folder}/note.json`, { ...note, parked: undefined });
    await removeAside({ trees: [draftOf(note), note.tree, folder] });
  }

  async #pass(path: string, note: Note, isLive: boolean, signal: AbortSignal): Promise<void> {
    const [draft, base] = [draftOf(note), this.#bases.get(note.tree) ?? ""];
    const isNew = !exists(draft);
    // Without a proof of what has changed, a second pass would only repeat the last one's work.
    if (isLive && !isNew && base === "") return;
    const { doubts, listing, holes } = await this.#listings
      .look(path, isNew ? "" : base, isLive, signal);
    this.#bases.delete(note.tree);
    try {
      if (doubts?.length) await copyFolder(path, draft, { only: doubts, holes, signal });
      if (!doubts || !isLive) {
        await copyFolder(path, draft, { checksum: !doubts && !isNew, holes, signal });
      }
    } catch (error) {
      if (!messageOf(error).includes(DISK_FULL)) throw error;
      await discardTree(draft);
      throw new FleetError("invalid", `the disk is too full for a copy of ${path}`);
    }
    if (listing !== "") this.#bases.set(note.tree, listing);
  }

  #alone(
    { stack }: Pick<CheckpointRequest, "stack">,
    caller: AbortSignal,
    act: (own: string, signal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    return this.#work.run(stack, caller, async (signal) => {
      await this.#volumes.received.recover(signal);
      await act(await this.#volumes.engine.ownFolder(signal), signal);
    });
  }
}

const isFile = ({ folder }: { readonly folder: string }): boolean => Deno.statSync(folder).isFile;

function entryIn(folder: string): Entry | undefined {
  const note = readNote<Note>(`${folder}/note.json`);
  return note?.kind === "checkpoint" ? { folder, note } : undefined;
}

const entriesIn = (own: string): Entry[] =>
  namesIn(`${own}/aside`).flatMap((entry) => entryIn(`${own}/aside/${entry}`) ?? []);
const folderOf = (own: string, name: string, at: string): string =>
  `${own}/aside/${keyOf(own, name)}@${at}`;
const entryOf = (own: string, name: string, at: string): Entry | undefined =>
  entryIn(folderOf(own, name, at));

const isGone = (name: string): FleetError =>
  new FleetError("not-found", `the checkpoint of ${dataTitle(name)} was deleted`);

function mustHave(own: string, name: string, at: string): Entry {
  const entry = entryOf(own, name, at);
  if (entry) return entry;
  throw isGone(name);
}

function whole(own: string, name: string, at: string): Entry {
  const entry = mustHave(own, name, at);
  if (exists(receiptOf(entry)) || (entry.note.parked && exists(entry.note.tree))) return entry;
  throw isGone(name);
}

async function newEntry(
  own: string,
  { name, folder: path, labels }: LocalVolume,
  { stack, at, until }: CheckpointRequest,
): Promise<Entry> {
  const folder = folderOf(own, name, at);
  await Deno.mkdir(folder, { recursive: true, mode: 0o700 });
  // Containers would see a copy inside their mount point, and nothing beside it is on its disk.
  const isMounted = isMountPoint(path);
  const inside = `${folder}/data`;
  const tree = isMounted ? inside : parkingFor(path, inside, crypto.randomUUID().slice(0, 8));
  const note = { kind: "checkpoint", until, labels, stack, tree, clones: false } as const;
  const entry = { folder, note: { ...note, clones: !isMounted && await canClone(tree) } };
  writeNote(`${folder}/note.json`, entry.note);
  return entry;
}

/** Replaces `to` with a copy that shares its blocks with `from`, if the file system can do that. */
async function clone(from: string, to: string): Promise<boolean> {
  await removeTree(to);
  const args = ["-a", "-T", "--reflink=always", "--", from, to];
  const { success } = await new Deno.Command("cp", { args, stderr: "null" }).output();
  if (!success) await removeTree(to);
  return success;
}

async function canClone(tree: string): Promise<boolean> {
  const folder = await Deno.makeTempDir({ dir: dirname(tree), prefix: `${basename(tree)}.` });
  try {
    await Deno.writeFile(`${folder}/a`, new Uint8Array(8_192).fill(1));
    return await clone(`${folder}/a`, `${folder}/b`);
  } finally {
    await discardTree(folder);
  }
}

/** Returns whether the `earlier` checkpoints must make room. That of begun drafts counts as free. */
async function checkRoom(
  all: readonly (readonly [LocalVolume, Entry])[],
  earlier: readonly Entry[],
  signal: AbortSignal,
): Promise<boolean> {
  let isTight = false;
  const diskOf = ({ note }: Entry) =>
    exists(dirname(note.tree)) ? Deno.statSync(dirname(note.tree)).dev : undefined;
  for (const [disk, some] of Map.groupBy(all, ([, entry]) => diskOf(entry))) {
    let bytes = 0;
    for (const [data, { note }] of some.filter(([, { note }]) => !note.clones)) {
      bytes += (await sizeOf(data.folder, signal) ?? 0) -
        (await sizeOf(draftOf(note), signal) ?? 0);
    }
    const isCopied = (entry: Entry) => diskOf(entry) === disk && !entry.note.clones;
    let freed = 0;
    for (const { note } of earlier.filter(isCopied)) freed += await sizeOf(note.tree, signal) ?? 0;
    const { free } = diskSpace(dirname(some[0]![1].note.tree));
    isTight ||= bytes + SPARE_BYTES > free;
    if (bytes + SPARE_BYTES <= free + freed) continue;
    const titles = some.map(([{ name }]) => dataTitle(name)).join(", ");
    throw new FleetError(
      "invalid",
      `a checkpoint of ${titles} needs ${gigabytes(bytes + SPARE_BYTES)}, and the disk has ${
        gigabytes(free + freed)
      } free: make room, or leave data out with fleet stack update --exclude`,
    );
  }
  return isTight;
}
