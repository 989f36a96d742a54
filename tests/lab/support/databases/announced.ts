/** Reads from a command's output which rows fleet says are lost. */
import type { Loss } from "./ledger.ts";
import type { Writers } from "./writers.ts";

const TIME = String.raw`(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(?:\.\d+)?)`;
const COPY = new RegExp(
  String.raw`(\S+) is a copy of ${TIME} UTC, (?:so up to )?` +
    // Of two ages, the second is for a machine that was only cut off.
    String.raw`(?:\d+ \w+ of later changes are lost, or )?(\d+) (s|min) ` +
    "(?:of later changes are lost|if its machine only lost its network)(, or more)?",
  "g",
);
const RESTORED = new RegExp(String.raw`^Restored (.*?): .*as of ${TIME}`, "gm");
const OLDER = /start with older data from \S+ left at (\d\d:\d\d) UTC: (fleet [^,;()\n]+)/g;
const DAY_MS = 24 * 3_600_000;
/** The time of a copy is cut to whole seconds. */
const CUT_MS = 1_000;

export const parseTime = (text: string): number =>
  Date.parse(`${new RegExp(TIME).exec(text)?.[1]?.replace(" ", "T")}Z`);

/**
 * The age of a copy counts only with `mayTakeOver`. A loss without an end counts only if a person
 * has given up a node that could still write.
 */
export function announcedLosses(text: string, writers: Writers, mayTakeOver: boolean): Loss[] {
  const { database: { data, stack }, mayOverlap } = writers;
  const own = (pattern: RegExp) =>
    [...text.matchAll(pattern)].filter(([, names]) =>
      names!.split(" ")[0] === stack || data.some((name) => names!.includes(name))
    );
  const copies = own(COPY).map(([, , time, age, unit, more]) => ({
    fromMs: parseTime(time!),
    toMs: more && mayOverlap
      ? Date.now()
      : parseTime(time!) + CUT_MS + Number(age) * (unit === "s" ? 1_000 : 60_000),
  }));
  const restores = own(RESTORED)
    .map(([, , time]) => ({ fromMs: parseTime(time!), toMs: mayOverlap ? Infinity : Date.now() }));
  return [...mayTakeOver ? copies : [], ...restores];
}

/** The rows that the doctor's `report` says a person gives up with `command`. */
export function lossOfAdvice(report: string, command: string, { database }: Writers): Loss[] {
  const isOwn = database.data.some((name) => command.split(" ").includes(name));
  return [...report.matchAll(OLDER)].filter(([, , text]) => isOwn && text!.trim() === command)
    .map(([, minute]) => {
      const todayMs = Date.parse(`${new Date().toISOString().slice(0, 10)}T${minute}:00Z`);
      return { fromMs: todayMs > Date.now() ? todayMs - DAY_MS : todayMs, toMs: Infinity };
    });
}
