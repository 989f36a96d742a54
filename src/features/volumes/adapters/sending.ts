import { close } from "../../../base/duplex.ts";
import type { Duplex } from "../../../base/duplex.ts";
import { messageOf } from "../../../base/errors.ts";
import { decode } from "../../../model/json.ts";
import { Channel } from "./channel.ts";
import type { VolumeDoor } from "./door.ts";
import type { LocalVolume } from "./engine_volumes.ts";
import { LOST_AND_FOUND } from "./folders.ts";
import type { Listings } from "./listings.ts";
import { birthOf } from "./local_data.ts";
import { parentsOf } from "./reading/parents.ts";
import { sendFolder } from "./rsync.ts";
import { Hello, Want } from "./transfer_messages.ts";
import type { Part } from "./transfer_messages.ts";

/** A folder with more entries at its top is not examined for their births. */
const MAX_TOP_ENTRIES = 200;

export interface Sending {
  readonly door: VolumeDoor;
  readonly listings: Listings;
  readonly data: readonly LocalVolume[];
  /** Whether containers keep writing during the pass. */
  readonly isLive: boolean;
  /** Runs `work` at one moment of the data. */
  readonly quietly: (
    work: (signal: AbortSignal) => Promise<void>,
    signal: AbortSignal,
  ) => Promise<void>;
}

/** The source's side of a pass; see `transfer_messages.ts`. A lost connection ends the freeze. */
export async function sendData(connection: Duplex, sending: Sending): Promise<void> {
  const channel = new Channel(connection);
  let limit = channel.signal;
  try {
    const { bases } = decode(Hello, await channel.receive(), "hello");
    await sending.quietly(async (signal) => {
      limit = signal;
      for (const [i, data] of sending.data.entries()) {
        await sendPart(channel, sending, { data, base: bases[i] ?? "" }, signal);
      }
    }, channel.signal);
    await channel.send({ problem: "", isTooLong: false });
  } catch (error) {
    const isTooLong = limit.aborted && limit.reason?.name === "TimeoutError";
    await channel.send({ problem: messageOf(error), isTooLong });
  } finally {
    // The target closes first. Otherwise a reset could discard the verdict.
    while (await channel.receiveBytes().then(() => true, () => false));
    channel.close();
  }
}

async function sendPart(
  channel: Channel,
  { door, listings, isLive }: Sending,
  { data: { folder, labels }, base }: { data: LocalVolume; base: string },
  signal: AbortSignal,
): Promise<void> {
  const { doubts, listing, totals, holes } = await listings.look(folder, base, isLive, signal);
  const { diskBytes = 0, ...counts } = totals ?? {};
  const { isFile } = await Deno.stat(folder);
  const part: Part = {
    doubts: doubts === undefined ? "all" : doubts.length > 0 ? "listed" : "none",
    ...{ listing, isFile, holes, diskBytes },
    facts: {
      labels,
      parents: parentsOf(folder),
      ...counts,
      ...(isLive || isFile ? {} : birthsIn(folder)),
    },
  };
  // Nothing waits for these writes, so that a target that does not read cannot prolong the freeze.
  void channel.send(part);
  if (doubts?.length) void channel.sendBytes(doubts);
  let wish = channel.receive(signal);
  while (decode(Want, await wish, "want").want === "rsync") {
    const ticket = door.admit((connection) =>
      sendFolder(connection, folder, signal).catch(async (error: unknown) => {
        close(connection);
        // A target that has all data can hang up before this rsync ends. It continues only then.
        await next.catch(() => Promise.reject(error));
      })
    );
    const next = wish = channel.receive(signal);
    void channel.send(ticket);
  }
  signal.throwIfAborted();
}

function birthsIn(folder: string): Pick<Part["facts"], "birth" | "firstBirth" | "lastBirth"> {
  const birth = birthOf(Deno.statSync(folder));
  if (birth === undefined) return {};
  const births: string[] = [];
  for (const { name } of Deno.readDirSync(folder)) {
    if (name === LOST_AND_FOUND) continue;
    if (births.length >= MAX_TOP_ENTRIES) return { birth };
    try {
      births.push(birthOf(Deno.lstatSync(`${folder}/${name}`)) ?? "");
    } catch {
      // The name is not UTF-8.
      return { birth };
    }
  }
  births.sort();
  return births[0] ? { birth, firstBirth: births[0], lastBirth: births.at(-1)! } : { birth };
}
