import type { GenericSchema } from "valibot";
import { close } from "../../../base/duplex.ts";
import { FleetError } from "../../../base/errors.ts";
import { decode } from "../../../model/json.ts";
import type { Infer } from "../../../model/json.ts";
import type { Channel } from "./channel.ts";
import { connectWithTicket } from "./door.ts";
import { exists, removeTree } from "./folders.ts";
import { SINGLE_FILE } from "./own_folder.ts";
import { receiveFolder } from "./rsync.ts";
import type { Receiving } from "./rsync.ts";
import { Offered, Part, Verdict } from "./transfer_messages.ts";

/** How long the target waits for the source's reason after rsync has failed. */
const VERDICT_MS = 1_000;

/** Where the data of one name arrives. */
export interface Landing {
  /** The folder with the tree `next`. */
  readonly place: string;
  /** An older copy of the same data. Unchanged files are hard-linked from it; it never changes. */
  readonly like: string | undefined;
  /** The listing that `next` was last compared with, or `like` if there is no `next`. */
  readonly base: string;
  /** Throws unless there is room for data of this size. */
  readonly checkSpace: (bytes: number) => Promise<void>;
}

export interface Pulling {
  readonly channel: Channel;
  readonly address: string;
  /** Whether the source's containers are frozen or stopped, so that the pass ends the transfer. */
  readonly isLast: boolean;
  /** Whether to check afterwards that nothing has changed the source's data meanwhile. */
  readonly verifies: boolean;
  readonly onBytes: (count: number) => void;
  readonly signal: AbortSignal;
}

/**
 * The target's side of a pass; see `transfer_messages.ts`.
 * @throws FleetError timeout if the containers were frozen for too long; unavailable
 */
export async function pullData(pulling: Pulling, landings: readonly Landing[]): Promise<Part[]> {
  const { channel, signal } = pulling;
  await channel.send({ bases: landings.map(({ base }) => base) });
  const parts: Part[] = [];
  for (const landing of landings) {
    const part = await expect(channel, Part, signal);
    const doubts = part.doubts === "listed" ? await channel.receiveBytes(signal) : undefined;
    if (!pulling.isLast) await landing.checkSpace(part.diskBytes);
    await pullPart(pulling, landing, part, doubts);
    await channel.send({ want: "next" });
    parts.push(part);
  }
  await expect(channel, Verdict, signal);
  return parts;
}

async function pullPart(
  pulling: Pulling,
  { place, like }: Landing,
  part: Part,
  doubts: Uint8Array | undefined,
): Promise<void> {
  const { isLast, verifies } = pulling;
  const inner = (tree: string) => part.isFile ? `${tree}/${SINGLE_FILE}` : tree;
  const [next, before] = [`${place}/next`, `${place}/before`];
  const run = (options: Partial<Receiving>, likes: readonly string[] = []) =>
    rsync(pulling, { folder: inner(next), like: likes.map(inner), holes: part.holes, ...options });
  const isNew = !exists(next);
  const likes = like === undefined ? [] : [like];
  if (part.doubts === "all") {
    // rsync sets the mode and the times of an equal file in place, which would change the copy that
    // shares the file. It never does that to a file that it links into a new tree.
    if (!isNew && like !== undefined) {
      await removeTree(before);
      await Deno.rename(next, before);
      likes.unshift(before);
    }
    const mustProve = isLast || part.listing !== "";
    await run({ checksum: mustProve && (!isNew || likes.length > 0) }, likes);
  } else {
    if (doubts) await run({ only: doubts }, isNew ? likes : []);
    // Every file in doubt is now a file of its own, so the rest needs no comparison of contents.
    if (isNew || isLast) await run({ onlyMissing: !isLast }, isNew ? likes : []);
  }
  if (verifies && !part.isFile) await run({ compare: true });
}

async function rsync(
  { channel, address, onBytes, signal: caller }: Pulling,
  options: Omit<Receiving, "onBytes" | "signal">,
): Promise<void> {
  await channel.send({ want: "rsync" });
  const connection = await connectWithTicket(address, await expect(channel, Offered, caller));
  const signal = AbortSignal.any([caller, channel.signal]);
  try {
    await receiveFolder(connection, { ...options, isWatched: true, onBytes, signal });
  } catch (error) {
    const verdict = await channel.receive(AbortSignal.timeout(VERDICT_MS)).catch(() => undefined);
    if (verdict !== undefined) check(verdict);
    throw error;
  } finally {
    close(connection);
  }
}

async function expect<S extends GenericSchema>(
  channel: Channel,
  schema: S,
  signal: AbortSignal,
): Promise<Infer<S>> {
  const message = await channel.receive(signal);
  check(message);
  return decode(schema, message, "the source's message");
}

/** Throws the source's problem, if the message is a verdict with one. */
function check(message: unknown): void {
  if (!(message as { problem?: unknown } | null)?.problem) return;
  const { problem, isTooLong } = decode(Verdict, message, "the source's verdict");
  throw isTooLong
    ? new FleetError("timeout", "the containers were frozen for the longest time allowed", {
      facts: { isFrozenTooLong: true },
    })
    : new FleetError("unavailable", problem);
}
