/**
 * Tells where an app runs, whether that is its home, and what brings it back. The leader starts
 * returns by this answer, and the list of problems reports it.
 */
import { shellWord } from "../../base/shell_words.ts";
import type { Action } from "../../model/app_verdict.ts";
import { timeMs } from "../../model/meta.ts";
import { type Node, nodeName } from "../../model/nodes/node.ts";
import { action } from "../../model/problem.ts";
import { servicesOfProject } from "../../model/relations.ts";
import {
  type Away,
  type Outages,
  type ProjectHome,
  recordOfProject,
} from "../../model/stacks/project_home.ts";
import { stuckMoveOf } from "../../model/stacks/stuck_move.ts";
import type { View } from "../../model/view.ts";
import { hasHandedOver } from "../data/failover/handovers.ts";
import { reservationOf } from "../data/jobs/reservation.ts";
import { projectData, usedData } from "../data/location/project_data.ts";
import { isReady } from "../data/location/reach.ts";
import { nameOfNode } from "../data/waits/phrases.ts";
import { homeNodeOf } from "./away.ts";
import { isAllowedOn } from "./project_home.ts";
import { withCause } from "../../base/errors.ts";

/** How long a home must be back before apps return: after its first loss, its second, and so on. */
const MINUTES_AFTER_LOSS = [1, 4, 15, 60];
/** The same after shutdowns. An update can take some reboots, but a longer series is a fault. */
const MINUTES_AFTER_SHUTDOWN = [1, 1, 1, 4, 15, 60];

/** What brings an app back to its home. */
export type Homecoming =
  /** It returns by itself, once the home takes tasks again. */
  | { readonly kind: "when-back" }
  /** The home is back. The app returns by itself at `atMs`, or after a job that runs then. */
  | { readonly kind: "soon"; readonly atMs: number }
  /** Its data has failed over with a loss, so a person decides. The home still has the old data. */
  | { readonly kind: "after-failover"; readonly isHomeBack: boolean }
  /** Its data has left for a drain that has not begun. */
  | { readonly kind: "not-drained" }
  /** The return was refused, or has failed. */
  | { readonly kind: "stuck"; readonly problem: string }
  /** It returns only if a machine joins under the home's name. */
  | { readonly kind: "home-removed" };

interface NamedNode {
  readonly id: string;
  readonly name: string;
}

export interface AwayFromHome {
  readonly kind: "away";
  readonly runsOn: NamedNode;
  readonly home: NamedNode;
  readonly cause: Away["Cause"];
  readonly sinceMs: number;
  readonly homecoming: Homecoming;
}

export type HomeState =
  /** A stack under Swarm's rules, or a project that is spread over several nodes. */
  | { readonly kind: "no-home" }
  | { readonly kind: "at-home"; readonly runsOn: NamedNode }
  | AwayFromHome;

export function homeStateOf(view: View, app: string): HomeState {
  const stored = recordOfProject(view, app);
  if (!stored) return { kind: "no-home" };
  const runsOn = { id: stored.NodeID, name: nameOfNode(view, stored.NodeID) };
  const away = stored.Away;
  if (!away) return { kind: "at-home", runsOn };
  const home = homeNodeOf(view, away);
  return {
    kind: "away",
    runsOn,
    home: { id: away.HomeID, name: home ? nodeName(home) : away.HomeName ?? away.HomeID },
    cause: away.Cause,
    sinceMs: timeMs(away.Since),
    homecoming: homecomingOf(view, app, stored, away),
  };
}

function homecomingOf(view: View, app: string, stored: ProjectHome, away: Away): Homecoming {
  const home = homeNodeOf(view, away);
  if (!home) return { kind: "home-removed" };
  if (away.AwaitsDrain) return { kind: "not-drained" };
  if (mayHaveOwnWrites(view, app, away) && hasDataToBring(view, app, home)) {
    return { kind: "after-failover", isHomeBack: away.BackSince !== undefined };
  }
  if (away.BackSince === undefined) return { kind: "when-back" };
  const stuck = stuckMoveOf(view, app);
  if (stuck?.Cause === "return") return { kind: "stuck", problem: stuck.Problem };
  return { kind: "soon", atMs: timeMs(away.BackSince) + steadyMs(stored, away) };
}

/** Whether the app has left its home in a failover that may have lost writes. */
export const mayHaveOwnWrites = (view: View, app: string, away: Away): boolean =>
  away.Cause === "loss" && !hasHandedOver(view, app, away.HomeID);

function steadyMs({ Losses, Shutdowns }: ProjectHome, away: Away): number {
  const afterLosses = steadyMinutes(MINUTES_AFTER_LOSS, Losses, away);
  const afterShutdowns = steadyMinutes(MINUTES_AFTER_SHUTDOWN, Shutdowns, away);
  return Math.max(afterLosses, afterShutdowns) * 60_000;
}

/** Earlier outages delay the return only if one of their kind belongs to this absence. */
function steadyMinutes(steps: readonly number[], outages: Outages | undefined, away: Away): number {
  const count = outages && timeMs(outages.LastAt) >= timeMs(away.Since) ? outages.Count : 1;
  return steps[Math.min(count, steps.length) - 1]!;
}

/** Whether services that may run at home have data on the node on which the app runs now. */
export function hasDataToBring(view: View, app: string, home: Node): boolean {
  const runsOnId = recordOfProject(view, app)?.NodeID;
  return servicesOfProject(view, app)
    .filter((service) => isAllowedOn(service, home))
    .some((service) => usedData(view, service).some(({ nodeId }) => nodeId === runsOnId));
}

/** The command that moves an app to a node, and makes that node its home. */
export const moveCommand = (app: string, node: string): string =>
  `fleet stack move ${shellWord(app)} ${shellWord(node)}`;

/** The dashboard's button for {@link moveCommand}. */
export const moveAction = (label: string, app: string, nodeId: string): Action =>
  action(label, `#/stack/${app}/move/${nodeId}`);

/** The move that a person can choose now. An app that returns by itself needs none, and a job prevents it. */
export function homecomingActions(view: View, app: string, state: AwayFromHome): Action[] {
  const { runsOn, homecoming: { kind } } = state;
  if (kind === "when-back" || kind === "soon" || !isReady(view, runsOn.id)) return [];
  if (projectData(view, app).some(({ name }) => reservationOf(view.get("volume", name)))) return [];
  if (isBeingDeployed(view, app)) return [];
  const home = homeNodeOf(view, recordOfProject(view, app)!.Away!);
  const [label, node] = home
    ? ["Bring home…", home]
    : [`Stay on ${runsOn.name}…`, view.get("node", runsOn.id)!];
  return takesApps(node) ? [moveAction(label, app, node.ID)] : [];
}

const isBeingDeployed = (view: View, app: string): boolean =>
  [...view.all("job")].some((job) => job.Kind === "deployment" && job.Stack === app);

const takesApps = (node: Node): boolean =>
  node.Status.State === "ready" && (node.Spec.Availability ?? "active") === "active";

/** What brings the app back, as the second half of a sentence such as "shop runs on h2; …". */
export function homecomingText(
  app: string,
  { home, runsOn, homecoming }: AwayFromHome,
  nowMs: number,
): string {
  const command = moveCommand(app, home.name);
  switch (homecoming.kind) {
    case "when-back":
      return `returns by itself when ${home.name} is back and active`;
    case "soon": {
      const minutes = Math.ceil((homecoming.atMs - nowMs) / 60_000);
      return minutes > 0 ? `returns by itself in ${minutes} min` : "is about to return";
    }
    case "after-failover":
      return homecoming.isHomeBack
        ? `to return: ${command}`
        : `to return, once ${home.name} is back: ${command}`;
    case "not-drained":
      return `returns after a drain of ${home.name}, or with: ${command}`;
    case "stuck":
      return withCause("cannot return", homecoming.problem);
    case "home-removed":
      return `${home.name} was removed; to stay: ${moveCommand(app, runsOn.name)}`;
  }
}
