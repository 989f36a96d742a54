/**
 * The source's side of a transfer. Its last pass runs while the containers are frozen or stopped.
 */
import { close, type Duplex } from "@/src/base/duplex.ts";
import { factsOf, FleetError, messageOf } from "@/src/base/errors.ts";
import { decode } from "@/src/model/json.ts";
import { Channel } from "./framed_channel.ts";
import type { TransferListener } from "./transfer_listener.ts";
import type { LocalVolume } from "../../inventory/adapters/engine_volumes.ts";
import type { Comparison, Listings } from "../../freeze/adapters/unchanged_files.ts";
import { packed } from "../../disks/adapters/byte_paths.ts";
import { sendFolder } from "./rsync.ts";
import { BATCH_ENTRIES, Hello, Want } from "./transfer_messages.ts";
import { boundAdvanced, measured } from "@/src/adapters/host/progress.ts";
import { describePart, type OutgoingPart } from "./describe_part.ts";

export interface Sending {
  readonly listener: TransferListener;
  /** The file lists of earlier passes, by which this pass finds what has changed. */
  readonly listings: Listings;
  readonly data: readonly LocalVolume[];
  /** Whether containers keep writing during the pass. */
  readonly isLive: boolean;
  /** Runs `work`, and keeps the containers frozen meanwhile if the pass needs that. */
  readonly quietly: (
    work: (signal: AbortSignal) => Promise<void>,
    signal: AbortSignal,
  ) => Promise<void>;
}

/** What all steps of one pass need. */
interface Pass {
  readonly channel: Channel;
  readonly sending: Sending;
  /** The target's first message. */
  readonly hello: Hello;
  readonly reportProgress: () => void;
  readonly signal: AbortSignal;
}

/** Runs one pass, and reports its result to the target. A lost connection ends the freeze. */
export async function sendData(connection: Duplex, sending: Sending): Promise<void> {
  const channel = new Channel(connection);
  const { listings, isLive } = sending;
  // The signal under which the work ran. After a failure, it tells whether the freeze timed out.
  let workSignal = channel.signal;
  /** The listings to release at the end, because no later pass can use them. */
  let obsolete: readonly string[] = [];
  try {
    const hello = decode(Hello, await channel.receive(), "hello");
    let pauseMs = 0;
    await sending.quietly(async (signal) => {
      workSignal = signal;
      const beganMs = performance.now();
      const reportProgress = shareProgress(channel, hello);
      const pass: Pass = { channel, sending, hello, reportProgress, signal };
      const comparison = await findChanges(pass);
      // A live pass that fails discards its new listings. The last pass discards the earlier ones.
      obsolete = isLive ? comparison.differences.map(({ listing }) => listing) : hello.bases;
      await sendParts(pass, comparison);
      // `quietly` passes another signal only if it has frozen the containers. The time of the pass
      // then counts as their pause.
      if (signal !== channel.signal) pauseMs = Math.round(performance.now() - beganMs);
    }, channel.signal);
    // The live pass has succeeded, so the next pass needs its listings.
    if (isLive) obsolete = [];
    await channel.send({ problem: "", isTooLong: false, pauseMs });
  } catch (error) {
    const isTooLong = !!factsOf(workSignal.reason)?.isFrozenTooLong;
    await channel.send({ problem: messageOf(error), isTooLong });
  } finally {
    listings.release(obsolete);
    // The target closes first. Otherwise a TCP reset could discard the result.
    await channel.untilClosed();
  }
}

/**
 * A target of 0.3.0 sends no `mayWatch`. It understands neither progress nor lists of hard links.
 */
const isOldTarget = (hello: Hello): boolean => hello.mayWatch === undefined;

/**
 * A freeze ends when the work stalls, so the progress of either node must count on both nodes.
 * Starts to count the target's progress, and returns the function that reports this node's.
 */
function shareProgress(channel: Channel, hello: Hello): () => void {
  const advanced = boundAdvanced();
  channel.onProgress = advanced;
  return () => {
    advanced();
    if (!isOldTarget(hello)) channel.sendProgress();
  };
}

/** Compares each part with the listing from which the target's tree was last updated. */
function findChanges({ sending, hello, reportProgress, signal }: Pass): Promise<Comparison> {
  const { data, listings, isLive } = sending;
  const parts = data.map(({ folder }, i) => ({ path: folder, base: hello.bases[i] ?? "" }));
  const options = { isLive, mayWatch: !!hello.mayWatch, signal };
  return measured(() => listings.compare(parts, options), reportProgress);
}

/**
 * Sends all parts in order. `isStill` tells whether the data is as it was at the comparison.
 * @throws FleetError unavailable if the target asks for a check, and the data has changed meanwhile
 */
async function sendParts(pass: Pass, { differences, isStill }: Comparison): Promise<void> {
  const { sending, hello } = pass;
  for (const [i, found] of differences.entries()) {
    const changes = isOldTarget(hello) ? { ...found, links: [] } : found;
    await sendPart(pass, { volume: sending.data[i]!, changes });
  }
  if (hello.verifies && !await isStill()) {
    throw new FleetError(
      "unavailable",
      "the data has changed while it was copied: stop the program that writes to it",
    );
  }
}

/** Describes one part to the target, and serves its files until the target has them. */
async function sendPart(pass: Pass, part: OutgoingPart): Promise<void> {
  const { channel, sending, signal } = pass;
  const { doubts, removed = [], links } = part.changes;
  // Hard links and removed paths travel in batches, each with a slice of both lists.
  const batches = Math.ceil(Math.max(links.length, removed.length) / BATCH_ENTRIES);
  const description = await describePart(part, batches, sending.isLive);
  // Nothing waits for these writes, so that a target that does not read cannot prolong the freeze.
  void channel.send(description);
  if (doubts?.length) void channel.sendBytes(packed(doubts));
  for (let start = 0; start < batches * BATCH_ENTRIES; start += BATCH_ENTRIES) {
    const end = start + BATCH_ENTRIES;
    void channel.send({ links: links.slice(start, end), removed: removed.slice(start, end) });
  }
  await serveRsyncRuns(pass, part.volume);
  signal.throwIfAborted();
}

/** Offers one connection for each run of rsync that the target asks for, until it wants no more. */
async function serveRsyncRuns(pass: Pass, volume: LocalVolume): Promise<void> {
  const { channel, sending, reportProgress, signal } = pass;
  let request = channel.receive(signal);
  while (decode(Want, await request, "want").want === "rsync") {
    // The callback runs when the target connects with the ticket. `nextRequest` is set by then,
    // because the ticket is sent last.
    const ticket = await sending.listener.admit(async (connection) => {
      try {
        await measured(() => sendFolder(connection, volume.folder, signal), reportProgress);
      } catch (error) {
        close(connection);
        // A target that has all data can hang up before this rsync ends. The error is harmless if
        // the target sends its next request, because it does that only after a success.
        await nextRequest.catch(() => Promise.reject(error));
      }
    });
    const nextRequest = channel.receive(signal);
    request = nextRequest;
    void channel.send(ticket);
  }
}
