/** Puts the features' notices into a channel's outbox, at most once a day. */
import { printableSentence, shortened } from "@/src/base/printable.ts";
import type { WatchedFeature } from "@/src/core/problems/list.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import type { Channel, News } from "../channel.model.ts";

const EVERY_MS = 86_400_000;
/** With these, a notice fits the shortest message of all channels. */
const MAX_LINES = 10;
const MAX_LINE_CHARS = 135;

/** Undefined if there is nothing to add. Notices wait until the outbox is empty. */
export function withNotices(view: View, channel: Channel, nowMs: number): Channel | undefined {
  const { ID, Version, Spec, Outbox, NoticedAt } = channel;
  const sinceMs = timeMs(NoticedAt);
  if (Spec.Kind === "ping" || Outbox.length > 0 || Math.abs(nowMs - sinceMs) < EVERY_MS) return;
  const features: readonly WatchedFeature[] = view.features;
  const notices = features.flatMap((one) => one.notice?.(view, sinceMs, nowMs) ?? []);
  if (notices.length === 0) return undefined;
  const At = timeText(nowMs);
  const news = notices.map(({ Lines, ...notice }, i): News => ({
    ...{ ...notice, ID: `${ID}-${Version.Index}-${i}`, At, Key: notice.Kind },
    ...{ Type: "notice", Severity: "notice", Text: textOf(Lines) },
  }));
  return { ...channel, Outbox: news, NoticedAt: At };
}

function textOf(lines: readonly string[]): string {
  const shown = lines.slice(0, MAX_LINES)
    .map((line) => shortened(printableSentence(line), MAX_LINE_CHARS));
  const left = lines.length - shown.length;
  return [...shown, ...left > 0 ? [`and ${left} more`] : []].join("\n");
}
