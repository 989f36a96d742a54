/**
 * Receives and decodes the messages that the source of a transfer sends to the target. The last
 * one, the verdict, says whether the pass has succeeded.
 */
import type { GenericSchema } from "valibot";
import { FleetError } from "@/src/base/errors.ts";
import { decode, type Infer } from "@/src/model/json.ts";
import type { Channel } from "./framed_channel.ts";
import type { Differences } from "../../freeze/adapters/differences.ts";
import { unpacked } from "../../disks/adapters/byte_paths.ts";
import { MAX_NAMES } from "../../disks/adapters/hard_links.ts";
import { Batch, BATCH_ENTRIES, type Part, Verdict } from "./transfer_messages.ts";

export async function receiveMessage<S extends GenericSchema>(
  channel: Channel,
  schema: S,
  signal: AbortSignal,
): Promise<Infer<S>> {
  const message = await channel.receive(signal);
  throwIfProblem(message);
  return decode(schema, message, "the source's message");
}

/** Throws the source's problem, if the message is a verdict with one. */
export function throwIfProblem(message: unknown): void {
  if (!(message as { problem?: unknown } | null)?.problem) return;
  const { problem, isTooLong } = decode(Verdict, message, "the source's verdict");
  if (!isTooLong) throw new FleetError("unavailable", problem);
  throw new FleetError("timeout", "the containers were frozen for the longest time allowed", {
    facts: { isFrozenTooLong: true },
  });
}

/**
 * Receives the lists that follow a `Part` message: paths in doubt, removed paths and hard links.
 */
export async function receiveChanges(
  channel: Channel,
  part: Part,
  signal: AbortSignal,
): Promise<Differences> {
  // `listing` names the source's file list of this pass, and `holes` says that files may be sparse.
  const { listing, holes, isWatched = false, batches = 0 } = part;
  // `part.doubts` says which paths are in doubt: `none`, `all`, or those `listed` next. `unchanged`
  // and `changes` are like `none` and `listed`, but come from a watch, which also knows removals.
  const isListed = part.doubts === "listed" || part.doubts === "changes";
  const doubts = isListed ? unpacked(await channel.receiveBytes(signal)) : [];
  const received = [];
  // Hard links and removed paths come in batches. The limit bounds the memory that they take.
  const batchCount = Math.min(batches, MAX_NAMES / BATCH_ENTRIES);
  while (received.length < batchCount) {
    received.push(await receiveMessage(channel, Batch, signal));
  }
  const isExact = part.doubts === "changes" || part.doubts === "unchanged";
  return {
    listing,
    holes,
    isWatched,
    doubts: part.doubts === "all" ? undefined : doubts,
    removed: isExact ? received.flatMap(({ removed }) => removed) : undefined,
    links: received.flatMap(({ links }) => links),
  };
}
