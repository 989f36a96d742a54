import { type Clock, Sleeper, untilBeat } from "@/src/base/clock.ts";
import { Group } from "@/src/base/group.ts";
import { listProblems } from "@/src/core/problems/list.ts";
import type { Managers } from "@/src/model/cluster/tolerance.ts";
import type { Problem } from "@/src/model/problem.ts";
import { timeText } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import { type Described, described } from "./core/causes.ts";
import { messageFor, senderName } from "./core/message.ts";
import type { Send } from "./notifier.leader.ts";
import { afterAttempt, beginningOf, endOf, isPaused } from "./core/outbox.ts";
import type { Channel } from "./channel.model.ts";

const LOOK_MS = 20_000;
/** The loss of the leader, or its return, is reported after this many looks in a row. */
const LOOKS = 3;

interface Options {
  readonly clock: Clock;
  readonly send: Send;
  /** Undefined unless this node is a manager of a cluster with channels. */
  readonly manager: () => Manager | undefined;
}

interface Manager extends Pick<Managers, "managers"> {
  readonly view: View;
  readonly nodeId: string;
  readonly hasLeader: boolean;
}

/** The lost quorum as the other screens tell it, under the name of the manager that reports it. */
function noLeader({ view, nodeId, managers }: Manager, nowMs: number): Described {
  const list = listProblems(view, nowMs, { selfId: nodeId, managers, stale: true });
  const Subject = senderName(view, nodeId);
  const silent = managers.filter(({ reachable }) => !reachable)
    .map((manager) => senderName(view, manager.nodeId));
  const cause = silent.length > 0 ? `gets no answer from ${silent.join(", ")}` : "finds no leader";
  const problem: Problem = {
    ...list.Problems.find(({ Kind }) => Kind === "quorum-lost")!,
    Title: "Manager finds no leader",
    Plain: `${Subject} ${cause}, so nothing can be changed, and no app moves by itself`,
  };
  return { ...described(problem, [], list.Apps ?? []), Key: `quorum-lost ${Subject}`, Subject };
}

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
    const tell = async (stored: Channel) => {
      const known = this.#known.get(stored.ID) ?? { isTold: false, channel: stored };
      if (known.isTold === isLost || isPaused(known.channel, clock.now())) return known;
      const cause = noLeader(manager, clock.now());
      const news = [{ ...(isLost ? beginningOf : endOf)(cause), ...stamp }];
      const refusal = await send(stored.Spec, messageFor(news, name), signal);
      const channel = afterAttempt(known.channel, { news, refusal }, clock.now());
      return { isTold: refusal && !refusal.isPartial ? known.isTold : isLost, channel };
    };
    const channels = [...manager.view.all("channel")].filter(({ Spec }) => Spec.Kind !== "ping");
    const results = await Promise.all(channels.map(tell));
    this.#known = new Map(results.map((known) => [known.channel.ID, known]));
  }
}
