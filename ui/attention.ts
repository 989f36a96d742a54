import type { Action } from "@/src/model/app_verdict.ts";
import type { Problem, ProblemList } from "@/src/model/problem.ts";
import { counted } from "./format.ts";
import type { Loaded } from "./loading.ts";
import { type State, state, toneOfProblems } from "./states.ts";

/** Matches ids in error messages. These ids differ between tasks that fail for the same cause. */
const IDS = /\b[0-9a-f]{12,64}\b|\b[0-9a-z]{25}\b/g;

/** The problems with one cause. */
export interface Cause {
  readonly key: string;
  readonly problems: readonly Problem[];
  readonly tasks: number;
  /** The actions that apply to all of the problems. */
  readonly actions: readonly Action[];
}

/** Joins problems by cause, without notices. Errors of machines come first, then lost tasks. */
export function needsAttention(all: readonly Problem[]): Cause[] {
  // Programs that end with the same message still have their own reasons.
  const keyOf = ({ Kind, Subject, LogOf, Log, Sentence, Cause = Sentence }: Problem) =>
    `${Kind} ${LogOf || Log || Kind === "update-paused" ? Subject : Cause.replace(IDS, "…")}`;
  const rank = ({ problems, tasks }: Cause) => {
    const { Kind, Page, Severity, IsDown, LacksData } = problems[0]!;
    const isOfMachines = Kind === "quorum-lost" || Page?.startsWith("#/node/");
    if (isOfMachines && Severity === "error") return Number.MAX_SAFE_INTEGER;
    if (tasks > 0 || IsDown || LacksData) return 2 + tasks;
    return Severity === "error" ? 1 : 0;
  };
  const groups = Map.groupBy(all.filter(({ Severity }) => Severity !== "notice"), keyOf);
  return [...groups].map(([key, problems]) => ({
    key,
    problems,
    tasks: problems.reduce((sum, { Tasks = 0 }) => sum + Tasks, 0),
    actions: (problems[0]!.Actions ?? []).filter(({ Page }) =>
      problems.every(({ Actions }) => Actions?.some((other) => other.Page === Page))
    ),
  })).sort((a, b) => rank(b) - rank(a));
}

/** The cluster's state in the header. It is green only if a current list has no problem. */
export function clusterState(
  list: Loaded<ProblemList>,
  isLive: boolean,
  hasQuorum: boolean,
  hasJob = false,
): State {
  if (isLive && !hasQuorum) return state("bad", "No leader");
  if (!isLive || list.kind !== "there") return state("idle", "State unknown");
  const { Problems } = list.value;
  const causes = needsAttention(Problems).length;
  if (causes > 0) return state(toneOfProblems(Problems), counted(causes, "problem"));
  const has = (kind: string) => Problems.some(({ Kind }) => Kind === kind);
  if (has("node-unknown")) return state("busy", "Machines missing");
  if (hasJob && has("tasks-missing")) return state("busy", "Work under way");
  if (has("tasks-paused")) return state("busy", "Tasks paused");
  if (has("tasks-stopped")) return state("busy", "Tasks stopped");
  return has("tasks-missing") ? state("busy", "Tasks missing") : state("ok", "No problems");
}
