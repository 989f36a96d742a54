/** The leader's loop that marks nodes as down when their sessions have expired. */
import { type Clock, sleep } from "../../base/clock.ts";
import type { Group } from "../../base/group.ts";
import type { Meter } from "../../base/meter.ts";
import {
  powerCuts,
  stopsAfterOutage,
  storeFinding,
} from "../../core/data/failover/planned_stops.ts";
import type { Now, Sessions } from "../../core/dispatcher/sessions.ts";
import type { View } from "../../model/view.ts";
import type { LostAgents } from "./lost_agents.ts";
import type { SlowBoots } from "./slow_boots.ts";
import type { DispatcherWrites } from "./dispatcher_writes.ts";

/**
 * After checking all session deadlines, the loop sleeps four times as long as the check took.
 * A check runs whenever a session ends or a machine is probed. With 10,000 nodes, each check takes
 * milliseconds, so without the pause the checks could keep the leader busy.
 */
const REST_PER_LOOK = 4;
/**
 * Upper limit for the extra pause between two checks of the session deadlines (see
 * {@link REST_PER_LOOK}). The limit must stay well below a second: a check that runs a second late
 * is treated as a stall of the leader, and all deadlines are then extended.
 */
const MAX_REST_MS = 250;

interface Options {
  readonly store: View;
  readonly clock: Clock;
  readonly meter?: Meter | undefined;
  readonly followsOutage?: boolean;
  readonly sessions: Sessions;
  readonly writes: DispatcherWrites;
  readonly lost: LostAgents;
  readonly now: () => Now;
}

export class SessionDeadlines {
  readonly #options: Options;
  readonly #slowBoots: SlowBoots;
  #wake: () => void = () => {};

  constructor(options: Options, slowBoots: SlowBoots) {
    this.#options = options;
    this.#slowBoots = slowBoots;
  }

  /** Has the loop check all deadlines again. */
  wake(): void {
    this.#wake();
  }

  /** Runs until `signal` is aborted. Further loops start in `group`. */
  async watch(group: Group, signal: AbortSignal): Promise<void> {
    const { store, clock, sessions, writes, lost, now } = this.#options;
    signal.addEventListener("abort", () => this.#wake(), { once: true });
    while (await writes.commitSome(sessions.takeOver(store, now()), signal));
    // From here on, a node is ready only if this leader has heard it.
    await this.#recordOutage(group, signal);
    group.go("missing agents", (inner) => lost.askMissing(store, inner));
    for (;;) {
      signal.throwIfAborted();
      const beganMs = clock.monotonic();
      const { changes, wakeInMs } = sessions.expire(store, now());
      const restMs = Math.min(MAX_REST_MS, REST_PER_LOOK * (clock.monotonic() - beganMs));
      if (changes.length > 0) {
        this.#options.meter?.add("dispatcher_heartbeats_missed_total", {}, changes.length);
      }
      if (await writes.commitSome(changes, signal)) continue;
      await new Promise<void>((resolve) => {
        const cancel = wakeInMs === undefined
          ? () => {}
          : clock.after(Math.max(1, wakeInMs), resolve);
        this.#wake = () => {
          cancel();
          resolve();
        };
      });
      if (restMs >= 1) await sleep(clock, restMs, signal);
    }
  }

  /**
   * After an outage, keeps the data of missing nodes from failing over, because they may have shut
   * down unheard. If all other nodes have lost their power, these only get the time to boot.
   */
  async #recordOutage(group: Group, signal: AbortSignal): Promise<void> {
    const { store, writes, followsOutage } = this.#options;
    while (followsOutage && await writes.commitSome(stopsAfterOutage(store), signal));
    for (const [nodeId, powerCut] of powerCuts(store)) {
      const node = store.get("node", nodeId);
      if (!node) continue;
      group.go("slow boot", async (inner) => {
        for await (const finding of this.#slowBoots.findings(node, powerCut, inner)) {
          while (await writes.commitSome(storeFinding(store, nodeId, finding), inner));
        }
      });
    }
  }
}
