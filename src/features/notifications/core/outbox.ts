/** What each channel still has to send, and when it may. */
import { timeMs, timeText } from "@/src/model/meta.ts";
import type { AppVerdict } from "@/src/model/app_verdict.ts";
import { allClearOf } from "./alert.ts";
import type { Cause, Channel, News } from "../channel.model.ts";
import type { Described, Judgement } from "./causes.ts";
import { isAlarm, type Refusal } from "./message.ts";
import { subjectOf } from "./problems.ts";

/** Further causes wait until there is room. */
const MAX_OPEN = 500;
const MAX_OUTBOX = 100;
/** If more news wait, they share one message. */
const MAX_SINGLE = 3;
/** A channel sends 20 messages in a row, and then one per 10 minutes: at most 174 a day. */
const BURST = 20;
/** Only a new error gets these further messages, so that warnings cannot delay it. */
const RESERVE = 10;
const REFILL_MS = 600_000;
const FIRST_RETRY_MS = 10_000;
const LAST_RETRY_MS = 600_000;
/** The longest pause that a server can ask for. */
const MAX_ASKED_MS = 86_400_000;

type Unstamped = Omit<News, "ID" | "At">;

export function beginningOf({ isOutage: _, logOf: __, Apps: ___, ...cause }: Described): Unstamped {
  return { ...cause, Type: "problem" };
}

const causeOf = ({ Key, Kind, Severity, Subject, Title }: Cause): Cause => (
  { Key, Kind, Severity, Subject, Title }
);

const openOf = (cause: Cause): Cause => ({
  ...causeOf(cause),
  ...(cause.Apps && { Apps: cause.Apps }),
});

/** @param verdicts the present states of all apps, if they are known */
export function endOf(cause: Cause, verdicts?: readonly AppVerdict[]): Unstamped {
  const end = { ...causeOf(cause), Type: "over", WayOut: "" } as const;
  if (!cause.Apps || !verdicts) return { ...end, Text: "fleet no longer sees this problem." };
  const Headline = allClearOf(cause.Apps, verdicts);
  return { ...end, Headline, Text: `The problem with ${cause.Subject} is over.` };
}

export const testNews = (ID: string, nowMs: number): News => ({
  ID,
  At: timeText(nowMs),
  Type: "test",
  Key: "test",
  Kind: "test",
  Severity: "notice",
  Subject: "fleet",
  Title: "Test message",
  Text: "This channel works. It gets a message when something breaks, and one when it is over.",
  WayOut: "",
});

/** Whether the channel takes the news of a further cause. */
export const hasRoom = ({ Spec, Open, Outbox }: Channel): boolean =>
  Spec.Kind !== "ping" && Outbox.length < MAX_OUTBOX && Open.length < MAX_OPEN;

/** Queues the beginnings and ends that the channel lacks. Returns undefined if there are none. */
export function withNews(
  channel: Channel,
  { lasting, isOver, apps }: Judgement & { readonly apps?: readonly AppVerdict[] | undefined },
  nowMs: number,
): Channel | undefined {
  const { ID, Version, Spec, Open, Outbox } = channel;
  if (Spec.Kind === "ping") return undefined;
  const room = MAX_OUTBOX - Outbox.length;
  const known = new Set(Open.map(({ Key }) => Key));
  const begun = lasting
    .filter(({ Key, Subject }) => !known.has(Key) && Subject !== subjectOf(channel))
    .slice(0, Math.min(room, MAX_OPEN - Open.length));
  const ended = Open.filter(isOver).slice(0, room - begun.length);
  const news = [...begun.map(beginningOf), ...ended.map((cause) => endOf(cause, apps))]
    .map((one, i) => ({ ...one, ID: `${ID}-${Version.Index}-${i}`, At: timeText(nowMs) }));
  if (news.length === 0) return undefined;
  return {
    ...channel,
    Open: [
      ...Open.filter((cause) => !ended.includes(cause)),
      ...begun.map(openOf),
    ],
    Outbox: [...Outbox, ...news],
  };
}

export const isPaused = ({ Failure }: Channel, nowMs: number): boolean =>
  Failure !== undefined && timeMs(Failure.RetryAt) > nowMs;

/** The news of the channel's next message; empty if none is due. */
export function dueNews(channel: Channel, nowMs: number): readonly News[] {
  const { Spec, Outbox, Test, RestedAt } = channel;
  if (Test) return [testNews(Test, nowMs)];
  const [first] = Outbox;
  if (!first || isPaused(channel, nowMs)) return [];
  if (Spec.Kind === "webhook") return [first];
  const allowance = BURST - Math.max(0, timeMs(RestedAt) - nowMs) / REFILL_MS;
  const needed = Outbox.some(isAlarm) ? 1 - RESERVE : 1;
  // The allowance is below the reserve only after the clock was set back.
  if (allowance >= -RESERVE && allowance < needed) return [];
  if (Outbox.length > Math.min(MAX_SINGLE, allowance)) return Outbox;
  const other = Outbox.findIndex(({ Kind, Text }) => Kind !== first.Kind || Text !== first.Text);
  return other < 0 ? Outbox : Outbox.slice(0, other);
}

/** Records an attempt to send `news`. A test message has one attempt, and other news stay. */
export function afterAttempt(
  { Test, Failure, ...rest }: Channel,
  { news, refusal }: { readonly news: readonly News[]; readonly refusal: Refusal | undefined },
  nowMs: number,
): Channel {
  const tried = new Set(news.map(({ ID }) => ID));
  const channel = Test && !tried.has(Test) ? { ...rest, Test } : rest;
  const usedMs = Math.max(0, timeMs(channel.RestedAt) - nowMs) + REFILL_MS;
  const sent = {
    ...channel,
    Outbox: channel.Outbox.filter(({ ID }) => !tried.has(ID)),
    SentAt: timeText(nowMs),
    RestedAt: timeText(nowMs + Math.min(usedMs, (BURST + RESERVE) * REFILL_MS)),
  };
  if (!refusal) return sent;
  const before = refusal.isPartial ? 0 : Failure?.Count ?? 0;
  const waitMs = Math.max(
    Math.min(FIRST_RETRY_MS * 2 ** before, LAST_RETRY_MS),
    Math.min(refusal.waitMs ?? 0, MAX_ASKED_MS),
  );
  return {
    ...(refusal.isPartial ? sent : channel),
    Failure: { Reason: refusal.reason, Count: before + 1, RetryAt: timeText(nowMs + waitMs) },
  };
}
