/** The target's agent in a patch: it starts the helper, and clears up after a full disk. */
import { boundAdvanced } from "@/src/adapters/host/progress.ts";
import { factsOf, FleetError, messageOf } from "@/src/base/errors.ts";
import { discardTree } from "../../../disks/adapters/folders.ts";
import type { Channel } from "../../../transfer/adapters/framed_channel.ts";
import type { Received, ReceiveJob } from "../jobs.ts";
import { runHelper, type StartHelper } from "./helper_process.ts";

/** How long the source may take to store its index. The next patch needs it. */
const COMMIT_MS = 10_000;

export interface IncomingPatch extends Omit<ReceiveJob, "role"> {
  readonly start: StartHelper;
  readonly peer: Channel;
  readonly onBytes: (count: number) => void;
  readonly signal: AbortSignal;
}

/**
 * Brings the trees `next` up to date.
 * @throws FleetError invalid without room, which no job retries; unavailable; timeout if the
 * containers were frozen for too long
 */
export async function fetchPatch({ parts, isMove, ...run }: IncomingPatch): Promise<Received> {
  const job: ReceiveJob = { role: "receive", parts, isMove };
  try {
    const received = await runHelper<Received>({ ...run, job, onProgress: boundAdvanced() });
    await run.peer.untilClosed(AbortSignal.timeout(COMMIT_MS));
    return received;
  } catch (error) {
    if (!factsOf(error)?.lacksRoom) throw error;
    // The disk's other users get their room back.
    for (const { directory } of parts) {
      for (const tree of ["next", "spare"]) await discardTree(`${directory}/${tree}`);
    }
    throw new FleetError("invalid", messageOf(error), { facts: { lacksRoom: true } });
  }
}
