import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import type { Happening, HistoryEntry } from "../model/happening.ts";
import { oldestFirst } from "./record.ts";
import { hasFailed, sentenceOf } from "./sentence.ts";

interface Search {
  /** A stack or a service. */
  readonly app: string | undefined;
  /** Words that must all occur, in any case. */
  readonly words: string;
  readonly sinceMs: number;
  readonly untilMs: number;
}

/** Newest first. A series of repeats is found by any of its times. */
export function searchHistory(view: View, search: Search): HistoryEntry[] {
  const { app, sinceMs, untilMs } = search;
  const words = search.words.toLowerCase().split(/\s+/);
  const stack = app && view.byName("service", app)?.Spec.Labels?.[STACK_LABEL];
  // A service also has the entries of its stack that name no other service.
  const concerns = ({ Apps, Service, Services }: Happening) =>
    !app || Apps.includes(app) || Service === app || Services?.includes(app) ||
    (!!stack && Apps.includes(stack) && Service === undefined && !Services?.length);
  return [...view.all("happening")]
    .filter((one) => timeMs(one.Last ?? one.At) >= sinceMs && timeMs(one.At) <= untilMs)
    .filter(concerns).sort(oldestFirst).reverse().map(entryOf)
    .filter(({ Kind, Apps, Sentence }) => {
      const text = `${Kind} ${Apps.join(" ")} ${Sentence}`.toLowerCase();
      return words.every((word) => text.includes(word));
    });
}

function entryOf(one: Happening): HistoryEntry {
  const { ID, At: Time, Last: Until = Time, Count = 1, Kind, Apps, Service = "", Node = "" } = one;
  const words = { Sentence: sentenceOf(one), Failed: hasFailed(one) };
  return { ID, Time, Until, Count, Kind, Apps, Service, Node, ...words };
}
