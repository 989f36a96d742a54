/**
 * The problems of apps that do not run where they should: they are away from their home, the
 * leader cannot move them for a drain or a return, or a service has not followed the rest.
 */
import { causeSuffix, withCause } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import {
  type AwayFromHome,
  homecomingActions,
  homecomingText,
  homeStateOf,
  moveAction,
  moveCommand,
} from "@/src/core/scheduler/homecoming.ts";
import { compareText } from "@/src/base/compare_text.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { projectData } from "@/src/core/data/location/project_data.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { nodeOfProject, projectOf } from "@/src/model/stacks/project_home.ts";
import { relocatesUntilMs, type Task } from "@/src/model/tasks/task.ts";
import type { Problem } from "@/src/model/problem.ts";
import { servicesOfProject } from "@/src/model/relations.ts";
import { stacksThatMayMove, type StuckMove, stuckMoveOf } from "@/src/model/stacks/stuck_move.ts";
import type { View } from "@/src/model/view.ts";
import { recentFailovers } from "../../standby/core/failover_problems.ts";
import { isGivenUp } from "./stuck_moves.ts";
import { withoutTaskWord } from "@/src/model/tasks/task_restarts.ts";

export function* ownMoveProblems(view: View, nowMs: number): Iterable<Problem> {
  const failovers = recentFailovers(view, nowMs);
  for (const app of stacksThatMayMove(view)) {
    const stuck = stuckMoveOf(view, app);
    if (stuck?.Cause === "drain") yield stuckDrainProblem(app, stuck);
    const state = homeStateOf(view, app);
    if (state.kind !== "away" || servicesOfProject(view, app).length === 0) continue;
    if (stuck?.Cause === "return") yield stuckReturnProblem(view, app, state, stuck);
    else yield* withFailover(awayProblem(view, app, state, nowMs), state, failovers.get(app)?.loss);
  }
  for (const task of view.all("task")) {
    const hasMissedItsMove = task.Relocate && relocatesUntilMs(task, nowMs) === 0;
    if (hasMissedItsMove && task.DesiredState === "running") yield* leftBehind(view, task);
  }
}

/** A failover has a problem of its own until the home is back. From then on, `away` tells both. */
function withFailover(
  away: Problem,
  { homecoming }: AwayFromHome,
  loss: string | undefined,
): Problem[] {
  if (loss === undefined || homecoming.kind !== "after-failover") return [away];
  return homecoming.isHomeBack ? [{ ...away, Sentence: `${away.Sentence}; ${loss}` }] : [];
}

/** A task runs on if its successor cannot start on the project's node, as without its image. */
function* leftBehind(view: View, task: Task): Iterable<Problem> {
  const app = projectOf(view.get("service", task.ServiceID ?? "")?.Spec);
  const node = nodeOfProject(view, app);
  if (!app || !node || task.Relocate?.To !== node.ID || task.NodeID === node.ID) return;
  const [lastTry] = [...view.tasksOfService(task.ServiceID!)]
    .filter(({ NodeID, Status }) => NodeID === node.ID && Status.Err)
    .sort((a, b) => compareText(b.CreatedAt, a.CreatedAt));
  const service = task.ServiceAnnotations?.Name;
  const oldNode = nameOfNode(view, task.NodeID ?? "");
  yield {
    ...about(app),
    Kind: "app-move",
    Severity: "warning",
    Title: "A service has not moved with its app",
    Sentence: `${service} still runs on ${oldNode}, because it did not start on ${nodeName(node)}` +
      causeSuffix(withoutTaskWord(lastTry?.Status.Err ?? "")),
    WayOut: `to try again: ${moveCommand(app, nodeName(node))}`,
    Actions: [moveAction("Try again…", app, node.ID)],
  };
}

const about = (app: string) => ({ Subject: `stack ${app}`, Page: `#/stack/${app}` });

function awayProblem(view: View, app: string, state: AwayFromHome, nowMs: number): Problem {
  const { runsOn, home, homecoming } = state;
  const common = {
    ...about(app),
    Kind: "app-away",
    Title: "An app is away from its home",
    Actions: homecomingActions(view, app, state),
  };
  const where = `it runs on ${runsOn.name}, away from its home ${home.name}`;
  const goHome = moveCommand(app, home.name);
  const stay = `to make ${runsOn.name} its home: ${moveCommand(app, runsOn.name)}`;
  switch (homecoming.kind) {
    case "after-failover":
      if (!hasOldData(view, app, home.id)) {
        return {
          ...common,
          Severity: homecoming.isHomeBack ? "warning" : "notice",
          Sentence: `${where}, and stays there with its data`,
          WayOut: `${stay}; to return once ${home.name} is active: ${goHome}`,
        };
      }
      return {
        ...common,
        // Only now can a person act, and a notice would reach no channel.
        Severity: homecoming.isHomeBack ? "warning" : "notice",
        Sentence: `${where}, since a failover; the return sets the old data there aside`,
        WayOut: homecoming.isHomeBack ? goHome : `once ${home.name} is back and active: ${goHome}`,
      };
    case "not-drained":
      return {
        ...common,
        Severity: "notice",
        Sentence: `${where}, for a drain that has not begun`,
        WayOut: goHome,
      };
    case "home-removed":
      return {
        ...common,
        Severity: "notice",
        Sentence: `${where}, which was removed`,
        WayOut: `join a machine as ${home.name}, or ${stay}`,
      };
    default:
      return {
        ...common,
        Severity: "notice",
        Sentence: `${where}, and ${homecomingText(app, state, nowMs)}`,
        WayOut: `wait, or ${stay}`,
      };
  }
}

/** Whether the app has used data on its home. It has none there if its folder was always elsewhere. */
function hasOldData(view: View, app: string, homeId: string): boolean {
  return projectData(view, app)
    .some(({ name }) => placeOn(view.get("volume", name), homeId)?.UsedAt !== undefined);
}

const whatFollows = (stuck: StuckMove): string =>
  isGivenUp(stuck) ? "fleet does not try again" : "fleet tries again";

function stuckReturnProblem(
  view: View,
  app: string,
  state: AwayFromHome,
  stuck: StuckMove,
): Problem {
  const { runsOn, home } = state;
  return {
    ...about(app),
    Kind: "app-move",
    Severity: "warning",
    Title: "An app cannot return to its home",
    Sentence: withCause(
      `it cannot return from ${runsOn.name} to its home ${home.name}`,
      stuck.Problem,
    ),
    WayOut: `${whatFollows(stuck)}; to try it now: ${moveCommand(app, home.name)}`,
    Actions: homecomingActions(view, app, state),
  };
}

function stuckDrainProblem(app: string, stuck: StuckMove): Problem {
  return {
    ...about(app),
    Kind: "app-move",
    Severity: "warning",
    Title: "An app cannot leave its drained node",
    Sentence: withCause("it cannot leave its drained node", stuck.Problem),
    WayOut: `${whatFollows(stuck)}; make the node active again, or run: ` +
      `fleet stack move ${shellWord(app)} NODE`,
  };
}
