import { humanDuration } from "@/src/base/duration.ts";
import type { ScheduledRun } from "@/src/model/services/service.ts";
import type { ApiSchedule, ApiService } from "@/src/client/api_types.ts";
import { type ListOptions, type ListShape, renderList } from "./list.ts";
import { naturalCompare } from "./natural_sort.ts";
import { ago, shortId } from "./text.ts";
import type { Output } from "./table.ts";
import { causeSuffix } from "@/src/base/errors.ts";
import { withoutTaskWord } from "@/src/model/tasks/task_restarts.ts";

/** The count of missed runs is capped at this number. */
const MANY = 1_000;

const SCHEDULE_LIST: ListShape = {
  headers: {
    ID: "ID",
    Name: "NAME",
    Schedule: "SCHEDULE",
    Zone: "TIME ZONE",
    Next: "NEXT RUN",
    Last: "LAST RUN",
    Result: "RESULT",
  },
  columns: ["Name", "Schedule", "Zone", "Next", "Last", "Result"],
};

/** Lists the services that have a schedule, sorted by name. */
export function renderSchedules(
  services: readonly ApiService[],
  nowMs: number,
  options: ListOptions,
): Output {
  const rows = [...services]
    .sort((a, b) => naturalCompare(a.Spec.Name ?? "", b.Spec.Name ?? ""))
    .flatMap(({ ID, Spec, Schedule: schedule }) => {
      if (!schedule?.Expression) return [];
      const last = schedule.Runs.at(-1);
      return [{
        ID: shortId(ID),
        Name: Spec.Name ?? "",
        Schedule: schedule.Expression,
        Zone: schedule.Zone,
        Next: nextText(schedule, nowMs),
        Last: last ? ago(last.Until ?? last.Due, nowMs) : "",
        Result: last ? resultText(last) : "",
      }];
    });
  return renderList(SCHEDULE_LIST, rows, options);
}

/** Lists the runs of one service, newest first, with times in the schedule's time zone. */
export function renderRuns(name: string, schedule: ApiSchedule, nowMs: number): Output[] {
  const { Expression, Zone, Next, Runs } = schedule;
  const time = (text: string | undefined) => text === undefined ? "" : clockTime(text, Zone);
  const next = Next === undefined ? "never" : `${time(Next)}, ${nextText(schedule, nowMs)}`;
  const head = Expression === ""
    ? `Runs of ${name} (its schedule was removed)\n`
    : `Runs of ${name} (${Expression}, ${Zone}). Next: ${next}\n`;
  if (Runs.length === 0) return [head];
  return [head, {
    rows: [
      ["DUE", "STARTED", "ENDED", "RESULT"],
      ...Runs.toReversed().map((run) => [
        time(run.Due),
        time(run.StartedAt),
        time(run.EndedAt),
        resultText(run) + causeSuffix(withoutTaskWord(run.Err ?? "")),
      ]),
    ],
  }];
}

function nextText({ Next }: ApiSchedule, nowMs: number): string {
  if (Next === undefined) return "never";
  const ms = Date.parse(Next) - nowMs;
  return ms <= 0 ? "now" : `in ${humanDuration(ms).toLowerCase()}`;
}

function resultText({ State, Count = 1 }: ScheduledRun): string {
  if (Count === 1) return State;
  return `${Count}${Count >= MANY ? " or more" : ""} runs ${State}`;
}

/** Formats a time in the time zone `zone`, such as `2026-12-22 03:00:00`. */
function clockTime(text: string, zone: string): string {
  return Temporal.Instant.from(text).toZonedDateTimeISO(zone).toPlainDateTime()
    .toString({ smallestUnit: "second" }).replace("T", " ");
}
