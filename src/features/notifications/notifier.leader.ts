import { type Clock, sleep, untilBeat } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import { listProblems } from "@/src/core/problems/list.ts";
import type { Managers } from "@/src/model/cluster/tolerance.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { type Described, findCauses, Sightings, withLogLine } from "./core/causes.ts";
import { type Message, messageFor, type Refusal, senderName } from "./core/message.ts";
import { withNotices } from "./core/notices.ts";
import { afterAttempt, dueNews, hasRoom, isPaused, testNews, withNews } from "./core/outbox.ts";
import type { Channel, ChannelSpec, News } from "./channel.model.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import type { View } from "@/src/model/view.ts";
import { UPDATE_CALLS } from "@/src/features/updates/job/model/update_calls.ts";

/** An alert waits no longer than this for a log. */
const LOG_WAIT_MS = 3_000;
/** Further causes of the same moment go without their logs. */
const MAX_LOGS = 8;

const LOOK_MS = 5_000;
/** The pause after each message. Telegram allows a group 20 messages a minute. */
const GAP_MS = 3_000;
const PING_MS = 60_000;

/** Resolves to undefined once the server has accepted the message. Never rejects. */
export type Send = (
  spec: ChannelSpec,
  message: Message,
  signal: AbortSignal,
) => Promise<Refusal | undefined>;

interface Options
  extends Pick<Leader, "group" | "store" | "writer" | "clock" | "logger" | "nodeId" | "ask"> {
  readonly send: Send;
  readonly managers: () => Omit<Managers, "selfId">;
}

/** Fills and empties the outboxes while this manager leads. Without channels, it has no timer. */
export class Notifier {
  readonly #options: Options;
  /** The ids of the channels that are sending. */
  readonly #busy = new Set<string>();
  /** The monotonic time of the last ping, by the channel's id. */
  readonly #pinged = new Map<string, number>();
  #isWatching = false;
  /** Pings stop while problems cannot be queued, so that the outside service raises the alarm. */
  #canQueue = true;

  constructor(options: Options) {
    this.#options = options;
  }

  start(): void {
    const { store, group } = this.#options;
    const unsubscribe = store.onApply((changes) => {
      if (changes.some(({ table }) => table === "channel")) queueMicrotask(() => this.#wake());
    });
    group.signal.addEventListener("abort", unsubscribe, { once: true });
    this.#wake();
  }

  #wake(): void {
    const { group } = this.#options;
    if (group.signal.aborted) return;
    if (this.#isWatching) this.#sendDue();
    else group.go("notifications", (signal) => this.#watch(signal));
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#options;
    const open = [...store.all("channel")].flatMap(({ Open }) => Open);
    const sightings = new Sightings(open, clock.monotonic());
    this.#isWatching = true;
    while (store.count("channel") > 0) {
      this.#canQueue = await this.#succeeds(this.#look(sightings));
      this.#sendDue();
      await sleep(clock, untilBeat(clock, LOOK_MS), signal);
    }
    this.#isWatching = false;
  }

  async #look(sightings: Sightings): Promise<void> {
    const { store, clock, managers, nodeId } = this.#options;
    const nowMs = clock.now();
    const { Problems, Apps } = listProblems(store, nowMs, { ...managers(), selfId: nodeId });
    const judged = sightings.judge(findCauses(store, Problems, Apps), clock.monotonic());
    const judgement = { ...judged, apps: Apps, lasting: await this.#readyToStore(judged.lasting) };
    const change = (channel: Channel) =>
      withNews(channel, judgement, nowMs) ?? withNotices(store, channel, nowMs);
    for (const { ID } of [...store.all("channel")].filter(change)) await this.#update(ID, change);
  }

  /** Only a cause that some channel lacks is worth a request for its log. */
  async #readyToStore(causes: readonly Described[]): Promise<Described[]> {
    const { store, group } = this.#options;
    const channels = [...store.all("channel")].filter(hasRoom);
    const untold = causes.filter((cause) =>
      channels.some(({ Open }) => !Open.some(({ Key }) => Key === cause.Key))
    );
    return await withLastLines(this.#options, untold, group.signal);
  }

  #sendDue(): void {
    const { store, clock, group } = this.#options;
    for (const id of this.#pinged.keys()) if (!store.get("channel", id)) this.#pinged.delete(id);
    for (const channel of store.all("channel")) {
      if (this.#busy.has(channel.ID)) continue;
      const news = this.#isPingDue(channel)
        ? [testNews(channel.Test ?? "ping", clock.now())]
        : dueNews(channel, clock.now());
      if (news.length === 0) continue;
      group.go("notification", (signal) => this.#deliver(channel, news, signal));
    }
  }

  #isPingDue(channel: Channel): boolean {
    const { clock } = this.#options;
    const ageMs = clock.monotonic() - (this.#pinged.get(channel.ID) ?? -Infinity);
    return channel.Spec.Kind === "ping" && this.#canQueue && !isPaused(channel, clock.now()) &&
      (channel.Failure !== undefined || ageMs > PING_MS - LOOK_MS / 2);
  }

  async #deliver(channel: Channel, news: readonly News[], signal: AbortSignal): Promise<void> {
    const { store, clock, send, nodeId } = this.#options;
    const { ID, Spec, Test, Failure } = channel;
    this.#busy.add(ID);
    if (Spec.Kind === "ping") this.#pinged.set(ID, clock.monotonic());
    const refusal = await send(Spec, messageFor(news, senderName(store, nodeId)), signal);
    signal.throwIfAborted();
    if (Spec.Kind !== "ping" || Test || Failure || refusal) {
      const change = (now: Channel) => afterAttempt(now, { news, refusal }, clock.now());
      // The channel stays busy until the result is stored, or it would repeat the message.
      while (!await this.#succeeds(this.#update(ID, change))) await sleep(clock, LOOK_MS, signal);
    }
    await sleep(clock, GAP_MS, signal);
    this.#busy.delete(ID);
    this.#sendDue();
  }

  #update(id: string, change: (channel: Channel) => Channel | undefined): Promise<void> {
    return this.#options.writer.write((tx) => {
      const channel = tx.get("channel", id);
      const changed = channel && change(channel);
      if (changed) tx.update("channel", changed);
    }, this.#options.group.signal);
  }

  /** A failure of notifications must not end the leader's other work. */
  async #succeeds(work: Promise<void>): Promise<boolean> {
    const { group, logger } = this.#options;
    try {
      await work;
      return true;
    } catch (error) {
      group.signal.throwIfAborted();
      logger.log("warn", `notifications are not stored: ${messageOf(error)}`);
      logger.faults?.note("leader-fails", "notifications are not stored");
      return false;
    }
  }
}

interface Link extends NodeLink {
  readonly store: View;
  readonly clock: Clock;
}

/** The causes with the ends of their logs. The node hides the task's secrets. Never rejects. */
async function withLastLines(
  link: Link,
  causes: readonly Described[],
  leading: AbortSignal,
): Promise<Described[]> {
  const asked = causes.filter(({ logOf }) => logOf).slice(0, MAX_LOGS);
  if (asked.length === 0) return [...causes];
  const late = new AbortController();
  const cancel = link.clock.after(LOG_WAIT_MS, () => late.abort());
  const signal = AbortSignal.any([leading, late.signal]);
  const withLine = async (cause: Described) =>
    asked.includes(cause) ? withLogLine(cause, await lastLine(link, cause.logOf!, signal)) : cause;
  return await Promise.all(causes.map(withLine)).finally(cancel);
}

async function lastLine(link: Link, taskId: string, signal: AbortSignal): Promise<string> {
  const task = link.store.get("task", taskId);
  const container = task?.Status.ContainerStatus?.ContainerID;
  if (!task?.NodeID || !container) return "";
  const log = await callNode(link, task.NodeID, UPDATE_CALLS["update-log"], { container }, {
    signal,
  }).catch(() => "");
  return log.trimEnd().split("\n").at(-1)!;
}
