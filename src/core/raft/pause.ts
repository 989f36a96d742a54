import type { RaftState } from "./state.ts";

/**
 * Pauses let an idle group use less processor time. A heartbeat can announce a pause. The leader
 * and its followers then ignore their next ticks, which postpones the next heartbeat and the
 * followers' election timeouts by the same amount. Any other message from the leader ends the
 * pause.
 *
 * Pauses cannot affect safety, because no rule of raft relies on clocks.
 */

/** Whether the leader's next heartbeat may announce a pause. */
export const mayPause = (s: RaftState): boolean => s.idleHeartbeats >= s.config.idleHeartbeats;

/** A pause lasts one election timeout, so the election after a silent leader is that much later. */
export function beginPause(s: RaftState): void {
  s.pausedTicks = s.config.electionTicks;
}

export function endPause(s: RaftState): void {
  s.pausedTicks = 0;
  s.idleHeartbeats = 0;
}
