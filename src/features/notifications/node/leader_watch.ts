import { Sleeper, untilBeat } from "../../../base/clock.ts";
import type { Clock } from "../../../base/clock.ts";
import { Group } from "../../../base/group.ts";
import { timeText } from "../../../model/meta.ts";
import type { View } from "../../../model/view.ts";
import type { Described } from "../core/causes.ts";
import { messageFor, senderName } from "../core/message.ts";
import type { Send } from "../leader/notifier.ts";
import { afterAttempt, beginningOf, endOf, isPaused } from "../core/outbox.ts";
import type { Channel } from "../model/channel.ts";

const LOOK_MS = 20_000;
/** The loss of the leader, or its return, is reported after this many looks in a row. */
const LOOKS = 3;

interface Options {
  readonly clock: Clock;
  readonly send: Send;
  /** Undefined unless this node is a manager of a cluster with channels. */
  readonly manager: () => { view: View; nodeId: string; hasLeader: boolean } | undefined;
}

const noLeader = (Subject: string): Described => ({
  Key: `quorum-lost ${Subject}`,
  Kind: "quorum-lost",
  Severity: "error",
  Subject,
  Title: "Manager finds no leader",
  Text: "it reaches no majority of the managers, so it can change nothing and report nothing else",
  WayOut: "start the other managers; if they are lost for good: fleet recover --dry-run",
});

/** Reports the one problem that no leader can report. Without a quorum, nothing can be stored. */
export class LeaderWatch {
  readonly #options: Options;
  readonly #group = new Group();
  /** By the channel's id: whether it knows of the loss, and a copy with the failed attempts. */
  #known = new Map<string, { readonly isTold: boolean; readonly channel: Channel }>();
  #streak = { isLost: false, looks: 0, sinceMs: 0 };

  constructor(options: Options) {
    this.#options = options;
  }

  async start(): Promise<void> {
    const { clock } = this.#options;
    this.#group.go("leader watch", async (signal) => {
      const sleeper = new Sleeper(clock, signal);
      for (;;) {
        await sleeper.sleep(untilBeat(clock, LOOK_MS));
        await this.#look(signal);
      }
    });
  }

  close(): Promise<void> {
    return this.#group.stop();
  }

  async #look(signal: AbortSignal): Promise<void> {
    const { clock, send } = this.#options;
    const manager = this.#options.manager();
    if (!manager) return;
    const isLost = !manager.hasLeader;
    if (isLost !== this.#streak.isLost) this.#streak = { isLost, looks: 0, sinceMs: clock.now() };
    if (++this.#streak.looks < LOOKS) return;
    const { sinceMs } = this.#streak;
    const name = senderName(manager.view, manager.nodeId);
    const stamp = { ID: `${manager.nodeId}-${sinceMs}`, At: timeText(sinceMs) };
    const news = [{ ...(isLost ? beginningOf : endOf)(noLeader(name)), ...stamp }];
    const tell = async (stored: Channel) => {
      const known = this.#known.get(stored.ID) ?? { isTold: false, channel: stored };
      if (known.isTold === isLost || isPaused(known.channel, clock.now())) return known;
      const refusal = await send(stored.Spec, messageFor(news, name), signal);
      const channel = afterAttempt(known.channel, { news, refusal }, clock.now());
      return { isTold: refusal && !refusal.isPartial ? known.isTold : isLost, channel };
    };
    const channels = [...manager.view.all("channel")].filter(({ Spec }) => Spec.Kind !== "ping");
    const results = await Promise.all(channels.map(tell));
    this.#known = new Map(results.map((known) => [known.channel.ID, known]));
  }
}
