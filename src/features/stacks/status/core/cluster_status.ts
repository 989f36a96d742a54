/**
 * The status of all apps: the one function behind `fleet status`, the dashboard's cards, and the
 * lines of `fleet doctor` about apps that would not survive their machine.
 */
import { copiedSets } from "@/src/core/data/failover/copied_sets.ts";
import { standbyState } from "@/src/core/data/standby/standby_state.ts";
import { nameOfNode, nameOfPlace } from "@/src/core/data/waits/phrases.ts";
import { outsideContainers } from "@/src/core/data/location/outside_containers.ts";
import { isGone } from "@/src/core/orchestrator/slots.ts";
import { homecomingActions, homecomingText, homeStateOf } from "@/src/core/scheduler/homecoming.ts";
import { listProblems } from "@/src/core/problems/list.ts";
import { plainCause, problemsOf } from "@/src/model/app_words.ts";
import type { AppVerdict } from "@/src/model/app_verdict.ts";
import type { Problem } from "@/src/model/problem.ts";
import { type Managers, silentNodeIds } from "@/src/model/cluster/tolerance.ts";
import { timeText } from "@/src/model/meta.ts";
import { machineState } from "@/src/model/nodes/machine_state.ts";
import { isAwaited, type Node, nodeName } from "@/src/model/nodes/node.ts";
import { standbyOf } from "@/src/model/stacks/standby.ts";
import type { View } from "@/src/model/view.ts";
import { appAddress } from "@/src/features/floating/model/app_address.ts";
import { stackNames, takenDownMs } from "../../versions/model/stack_lookups.ts";
import type { AppHome, AppStatus, ClusterStatus, MachineStatus } from "../app_status.model.ts";
import { type App, listApps, takenDownApp } from "./apps.ts";
import { crowdingIn } from "./crowding.ts";
import { outlooksOf } from "./outlooks.ts";
import { backupOfApp, hasUnprotectedData, proofOfApp } from "./protection.ts";
import { closedNotes } from "@/src/model/ports/public_ports.ts";
import { cloneOf, isProofClone } from "@/src/model/stacks/clone.ts";

/** The screen names an app for this long after `fleet down`. */
const JUST_DOWN_MS = 24 * 3_600_000;

type Contacts = Pick<Managers, "managers" | "silentNodes">;

/** @param managers what this manager knows from its live connections */
export function clusterStatus(
  view: View,
  nowMs: number,
  managers: Contacts,
): Omit<ClusterStatus, "HasLeader"> {
  const silentIds = silentNodeIds(managers);
  const IsSettling = isSettling(view, managers);
  const apps = listApps(view);
  const sets = copiedSets(view);
  const outlooks = outlooksOf(view, IsSettling ? [] : apps, { nowMs, sets, silentIds });
  const stacks = new Set(apps.filter(({ kind }) => kind === "stack").map(({ name }) => name));
  const Machines = [...view.all("node")].map((node) => machineStatus(node, silentIds, IsSettling))
    .sort((a, b) => a.Name < b.Name ? -1 : 1);
  const crowdedServices = crowdingIn(view, nowMs);
  const { Problems, Apps: judged = [] } = listProblems(view, nowMs, { ...managers, selfId: "" });
  const verdicts = new Map(judged.map((verdict) => [`${verdict.Kind} ${verdict.Name}`, verdict]));
  const Apps = apps.map((app): AppStatus => {
    const Home = homeOf(view, app, nowMs);
    const Address = appAddress(view, app.services);
    const Closed = closedNotes(view, app.services);
    const clone = app.kind === "stack" ? cloneOf(view, app.name) : undefined;
    const Proof = proofOfApp(view, app, nowMs);
    const runsOn = machinesOf(view, app);
    const hasStandby = app.kind === "stack" && standbyOf(view, app.name) !== undefined;
    const OutsideContainers = outsideContainers(view, app.services)
      .filter(({ Machine }) => hasStandby || runsOn.some((name) => name !== Machine));
    return {
      Name: app.name,
      Kind: app.kind,
      ...toldVerdict(verdicts.get(`${app.kind} ${app.name}`)!, Problems),
      ...(clone && { Clone: { Of: clone.Of, At: clone.At, IsOpen: clone.IsOpen ?? false } }),
      Machines: runsOn,
      ...(Home && { Home }),
      ...(Address && { Address }),
      ...(Closed.length > 0 && { Closed }),
      Backup: backupOfApp(view, app),
      ...(Proof && { Proof }),
      Standby: app.kind === "stack" ? standbyState(view, app.name, nowMs, sets) : { State: "off" },
      HasUnprotectedData: hasUnprotectedData(view, app),
      IfMachineDies: outlooks.get(app) ?? [],
      Crowded: crowdedServices(app),
      ...(OutsideContainers.length > 0 && { OutsideContainers }),
    };
  });
  const TakenDown = stackNames(view).filter((name) =>
    !stacks.has(name) && !isProofClone(view, name)
  ).sort();
  const JustTakenDown = TakenDown.filter((name) => nowMs - takenDownMs(view, name) < JUST_DOWN_MS);
  const [unfinished] = Problems.filter(({ Kind }) => Kind === "node-version");
  return {
    At: timeText(nowMs),
    IsSettling,
    Machines,
    Apps,
    TakenDown,
    JustTakenDown,
    TakenDownBackups: TakenDown.map((Name) => ({
      Name,
      Backup: backupOfApp(view, takenDownApp(view, Name)),
    })),
    ...(unfinished && { UnfinishedUpgrade: `${unfinished.Subject}: ${unfinished.Sentence}` }),
  };
}

/** The verdict with the words of its problems, because a reader of the status lacks their list. */
function toldVerdict(
  verdict: AppVerdict,
  all: readonly Problem[],
): Pick<AppStatus, "State" | "Trouble" | "Next" | "Problems"> {
  const { State, Trouble, Next } = verdict;
  const Problems = problemsOf(verdict, all)
    .map((problem) => ({
      Kind: problem.Kind,
      Subject: problem.Subject,
      Cause: plainCause(problem),
    }));
  return {
    State,
    ...(Trouble && { Trouble }),
    ...(Problems.length > 0 && { Problems }),
    ...(Next && { Next }),
  };
}

/** A new leader awaits every node, also the managers that have elected it. */
function isSettling(view: View, { managers }: Contacts): boolean {
  const reachable = managers.filter(({ reachable }) => reachable)
    .flatMap(({ nodeId }) => view.get("node", nodeId) ?? []);
  return reachable.length > managers.length / 2 && reachable.some(isAwaited);
}

function machineStatus(
  node: Node,
  silentIds: ReadonlySet<string>,
  isSettling: boolean,
): MachineStatus {
  const isSilent = silentIds.has(node.ID) || (node.Status.State !== "ready" && !isSettling);
  const availability = node.Spec.Availability;
  return {
    Name: nodeName(node),
    IsManager: node.Role === "manager",
    State: machineState({ isDown: isGone(node), isSilent, availability }),
    ...(availability === "drain" && { IsDrained: true }),
  };
}

function machinesOf(view: View, { tasks, data }: App): string[] {
  const names = tasks.length > 0
    ? tasks.map(({ NodeID }) => nameOfNode(view, NodeID!))
    : data.map(({ place }) => nameOfPlace(view, place));
  return [...new Set(names)].sort();
}

function homeOf(view: View, app: App, nowMs: number): AppHome | undefined {
  const state = app.kind === "stack" ? homeStateOf(view, app.name) : undefined;
  if (!state || state.kind === "no-home") return undefined;
  if (state.kind === "at-home") return { Kind: "at-home", Machine: state.runsOn.name };
  return {
    Kind: "away",
    Machine: state.home.name,
    Cause: state.cause,
    Since: timeText(state.sinceMs),
    Return: state.homecoming.kind,
    ReturnText: homecomingText(app.name, state, nowMs),
    Actions: homecomingActions(view, app.name, state),
  };
}
