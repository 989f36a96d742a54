/** Adds news to the stored history, and keeps it within its limits. */
import { compareText } from "@/src/base/compare_text.ts";
import { shortened } from "@/src/base/printable.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { Change, View } from "@/src/model/view.ts";
import { type Happening, type News, TASK_KINDS } from "../model/happening.ts";

/** The limit of each app, once for its tasks' failures and once for all else. */
export const MAX_OF_APP = 100;
export const MAX_HAPPENINGS = 5_000;
const MAX_TEXT_CHARS = 500;
const MAX_NAMES = 200;
/** A failure counts as a repeat for this long after the last one. */
const REPEAT_MS = 15 * 60_000;

const isOfTask = ({ Kind }: News): boolean => (TASK_KINDS as readonly string[]).includes(Kind);
const lastOf = ({ At, Last = At }: News): number => timeMs(Last);
/** An event of a node concerns many apps, and displaces none of their entries. */
const ownerOf = ({ Kind, Apps }: News): string => Kind.startsWith("node-") ? "" : Apps[0] ?? "";

export const oldestFirst = (a: Happening, b: Happening): number =>
  timeMs(a.At) - timeMs(b.At) || compareText(a.ID, b.ID);

/**
 * @param fresh news that nobody has recorded
 * @param doubtful news that an earlier leader may have recorded
 */
export function record(
  view: View,
  { fresh, doubtful }: { readonly fresh: readonly News[]; readonly doubtful: readonly News[] },
): Change[] {
  const stored = [...view.all("happening")].sort(oldestFirst);
  const byOwner = Map.groupBy(stored, ownerOf);
  const of = (news: News): Happening[] => {
    if (!byOwner.has(ownerOf(news))) byOwner.set(ownerOf(news), []);
    return byOwner.get(ownerOf(news))!;
  };
  let made = 0;
  // Ids grow, so entries of the same millisecond keep their order.
  const newId = () => {
    for (;;) {
      const id = `${view.index.toString(36).padStart(8, "0")}${String(made++).padStart(5, "0")}`;
      if (!view.get("happening", id)) return id;
    }
  };
  for (const news of fresh) add(of(news), bounded(news), newId);
  const jobsOnData = new Set([...stored, ...fresh].flatMap((news) => keyOfJob(news) ?? []));
  const missed = doubtful.filter((news) =>
    !jobsOnData.has(keyOfJob(news) ?? "") && !isKnown(of(news), news)
  );
  for (const news of missed.sort((a, b) => timeMs(a.At) - timeMs(b.At))) {
    add(of(news), bounded(news), newId);
  }
  const kept = [...byOwner.values()]
    .flatMap((own) => [...Map.groupBy(own, isOfTask).values()])
    .flatMap((some) => some.sort(oldestFirst).slice(-MAX_OF_APP))
    .sort(oldestFirst).slice(-MAX_HAPPENINGS);
  const ids = new Set(kept.map(({ ID }) => ID));
  const table = "happening";
  return [
    ...stored.filter(({ ID }) => !ids.has(ID))
      .map(({ ID: id }): Change => ({ op: "remove", table, id })),
    ...kept.flatMap((object): Change[] => {
      const before = view.get(table, object.ID);
      return before === object ? [] : [{ op: before ? "update" : "create", table, object }];
    }),
  ];
}

function bounded({ Reason, Services, ...news }: News): News {
  return {
    ...news,
    Apps: news.Apps.slice(0, MAX_NAMES),
    ...(Reason && { Reason: shortened(Reason, MAX_TEXT_CHARS) }),
    ...(Services && { Services: Services.slice(0, MAX_NAMES) }),
  };
}

/**
 * Identifies a job on a volume or folder without its apps, because other apps can have the data by
 * the time that a new leader looks. Undefined for all other news.
 */
function keyOfJob({ Kind, Data, At }: News): string | undefined {
  const isJob = Kind === "move" || Kind === "backup" || Kind === "restore";
  return isJob && Data !== undefined ? `${Kind} ${At} ${Data}` : undefined;
}

/** `add` finds a known deployment by itself. */
const isKnown = (own: readonly Happening[], news: News): boolean =>
  news.Kind !== "deployed" &&
  own.some((old) =>
    isOfTask(news)
      // Without the status before, the kind of a task's failure is a guess.
      ? isOfTask(old) && old.Service === news.Service && lastOf(old) >= timeMs(news.At)
      : old.Kind === news.Kind && old.Data === news.Data && lastOf(old) >= timeMs(news.At)
  );

function add(own: Happening[], news: News, newId: () => string): void {
  if (news.Kind === "deployed") {
    // Numbers begin again after the removal of a stack.
    const at = own.findLastIndex(({ Number, At, Result }) =>
      Number === news.Number && (At === news.At || Result === "deploying")
    );
    if (at >= 0) {
      const { Reason, ...old } = own[at]!;
      if (old.Result === news.Result && Reason === news.Reason) return;
      own[at] = { ...old, ...news, Services: old.Services ?? [] };
      return;
    }
  }
  if (isOfTask(news)) {
    const at = own.findLastIndex((old) => !isOfTask(old) || isRepeat(old, news));
    const old = own[at];
    if (old && isOfTask(old)) {
      const Last = lastOf(old) > timeMs(news.At) ? old.Last ?? old.At : news.At;
      own[at] = { ...old, ...news, At: old.At, Last, Count: (old.Count ?? 1) + (news.Count ?? 1) };
      return;
    }
  }
  if (news.Kind === "node-back") {
    // Every node becomes ready again after a change of leader.
    const last = own.findLast(({ Node, Kind }) => Node === news.Node && Kind !== "node-drained");
    if (last?.Kind !== "node-lost" && last?.Kind !== "node-away") return;
    news = { ...news, Apps: last.Apps };
  }
  own.push({ ID: newId(), Version: { Index: 0 }, CreatedAt: news.At, UpdatedAt: news.At, ...news });
}

/** The engine's reasons for a failed start often have an id that differs each time. */
const isRepeat = (old: News, news: News): boolean =>
  old.Kind === news.Kind && old.Service === news.Service && old.Node === news.Node &&
  old.Data === news.Data &&
  (old.Reason === news.Reason || (news.Kind !== "crashed" && !news.Data)) &&
  timeMs(news.At) - lastOf(old) < REPEAT_MS;
