import { type Clock, sleep, untilBeat } from "../../base/clock.ts";
import type { FromAgent } from "../../model/calls/session.ts";
import { VOLUME_FINGERPRINT_INTERVAL_MS, volumesFingerprint } from "../../model/data/volume.ts";

/** Returns the names of the volumes that have data on this node. */
export type ListVolumes = (signal: AbortSignal) => Promise<readonly string[]>;

/**
 * Regularly sends the leader a fingerprint of this node's volumes, until the signal aborts. The
 * leader then asks for the whole list only if its own list differs. If this node cannot list its
 * volumes, it sends nothing, and the leader falls back to asking.
 */
export async function tellVolumes(
  list: ListVolumes,
  send: (message: FromAgent) => Promise<void>,
  clock: Clock,
  signal: AbortSignal,
): Promise<never> {
  for (;;) {
    await sleep(clock, untilBeat(clock, VOLUME_FINGERPRINT_INTERVAL_MS), signal);
    const names = await list(signal).catch(() => undefined);
    if (names) await send({ type: "heartbeat", volumes: volumesFingerprint(names) });
  }
}
