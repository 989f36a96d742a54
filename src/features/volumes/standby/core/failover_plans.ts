/** Makes the plans of `fleet stack failover`, with the sentences for people. */
import { outsideWarnings } from "@/src/core/data/location/outside_containers.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import {
  type AppFailover,
  appFailover,
  servicesOfApp,
  type SetWithCopy,
} from "@/src/core/data/failover/app_failover.ts";
import {
  hasEveryWrite,
  olderCopyText,
  stopAfterCopy,
} from "@/src/core/data/failover/last_copies.ts";
import {
  bringBackCommand,
  emptiedData,
  emptiedText,
} from "@/src/core/data/failover/emptied_copies.ts";
import { isHeldByUpdate, olderFileOfSet } from "@/src/core/data/failover/failovers.ts";
import { mayStillRun } from "@/src/core/data/failover/lease_notes.ts";
import { STACK_LABEL } from "@/src/core/data/location/task_data.ts";
import { namesThatBlockFailover } from "@/src/core/data/waits/give_up.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import type { Managers } from "@/src/model/cluster/tolerance.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { recordOfProject } from "@/src/model/stacks/project_home.ts";
import { slotName } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import type { AppFailoverPlan, FailoverPlans, LeaderState } from "../failover_plan.model.ts";
import { tasksWith } from "../../inventory/core/volume_users.ts";

interface Moment {
  readonly nowMs: number;
  /** The nodes that are lost, although no leader has recorded that. */
  readonly silent: readonly string[];
}

export function failoverPlans(view: View, managers: Managers, nowMs: number): FailoverPlans {
  const Leader = leaderState(view, managers);
  const silent = Leader.Kind === "one-of-two" ? silentVoters(managers) : [];
  const apps = new Set(
    [...view.all("service")].flatMap(({ Spec }) => Spec.Labels?.[STACK_LABEL] ?? []),
  );
  return {
    Leader,
    Apps: [...apps].sort().map((app) => failoverPlan(view, app, { nowMs, silent })),
  };
}

const silentVoters = ({ managers, selfId }: Managers): string[] =>
  managers.filter(({ nodeId, voter, reachable }) => voter && !reachable && nodeId !== selfId)
    .map(({ nodeId }) => nodeId);

function leaderState(view: View, state: Managers): LeaderState {
  if (!state.stale) return { Kind: "present" };
  const voters = state.managers.filter(({ voter }) => voter).map(({ nodeId }) => nodeId);
  const [lostId] = silentVoters(state);
  if (voters.length !== 2 || !voters.includes(state.selfId) || !lostId) return { Kind: "missing" };
  return {
    Kind: "one-of-two",
    Own: nameOfNode(view, state.selfId),
    Lost: nameOfNode(view, lostId),
  };
}

export function failoverPlan(view: View, App: string, moment: Moment): AppFailoverPlan {
  const failover = appFailover(view, App, moment.silent);
  switch (failover.kind) {
    case "no-data":
      return { App, Kind: "no-data", IsAffected: hasLostTasks(view, App, moment) };
    case "not-lost":
      return planWithoutLoss(view, App, failover.nodeIds);
    case "no-copy":
      return { App, Kind: "refused", Reason: noCopyText(view, App, failover) };
    case "no-fit":
      return { App, Kind: "refused", Reason: noFitText(view, App, failover) };
    case "possible":
      return planFromCopies(view, App, failover.sets, moment);
  }
}

function planWithoutLoss(view: View, App: string, nodeIds: readonly string[]): AppFailoverPlan {
  const nameOf = (id: string) => nameOfNode(view, id);
  const shuttingDown = nodeIds.filter((id) => view.get("node", id)?.Stopping === "shutdown");
  return {
    App,
    Kind: "not-lost",
    Nodes: nodeIds.map(nameOf),
    ...(shuttingDown.length > 0 && { ShuttingDown: shuttingDown.map(nameOf) }),
  };
}

function planFromCopies(
  view: View,
  App: string,
  sets: readonly SetWithCopy[],
  { nowMs, silent }: Moment,
): AppFailoverPlan {
  const updated = sets.find(({ set }) => isHeldByUpdate(view, set));
  if (updated) {
    const node = nameOfNode(view, updated.set.from);
    const Reason =
      `its safe update also has data that the copy lacks: start ${node}, or give the ` +
      `update up with fleet stack cancel ${shellWord(App)}`;
    return { App, Kind: "refused", Reason };
  }
  // On a node that works, only a part of a set may be missing, and tasks may use the rest.
  const users = sets.filter(({ set }) => !silent.includes(set.from) && isReady(view, set.from))
    .flatMap(({ set }) => set.names.flatMap((name) => tasksWith(view, set.from, name)));
  if (users.length > 0) {
    const slots = [...new Set(users.map(slotName))].sort().join(", ");
    const Reason = `${slots} still uses data that the copy would replace: stop ${App} first`;
    return { App, Kind: "refused", Reason };
  }
  const Copies = sets.map(({ set, copy }) => ({
    Names: set.names,
    From: nameOfNode(view, set.from),
    To: nameOfNode(view, copy.nodeId),
    At: copy.at,
    HasEveryWrite: hasEveryWrite(view, set, copy.nodeId),
  }));
  const warnings = new Set(sets.flatMap(({ set }) => mayStillRun(view, set, nowMs) ?? []));
  for (const { set, copy } of sets) {
    const cause = stopAfterCopy(view, set, copy.nodeId);
    if (cause) warnings.add(olderCopyText(cause, nameOfNode(view, set.from)));
    const olderFile = olderFileOfSet(view, set);
    if (olderFile) warnings.add(olderFile);
    for (const data of emptiedData(view, set)) {
      warnings.add(
        `${emptiedText(data)}, and ${App} would start without what was lost; ` +
          `start from that earlier copy with ${bringBackCommand(view, data)}`,
      );
    }
  }
  const isOneMoment = sets.every(({ copy }) => copy.isOneMoment && copy.at === sets[0]!.copy.at);
  if (!isOneMoment) {
    warnings.add(`the copies of ${App} are of different moments, so they may not fit together`);
  }
  for (const warning of outsideWarnings(view, App, Copies[0]!.To)) warnings.add(warning);
  const hasHome = recordOfProject(view, App) !== undefined;
  return {
    App,
    Kind: "from-copies",
    Copies,
    Warnings: [...warnings],
    ...(hasHome && { HasHome: true }),
  };
}

function hasLostTasks(view: View, app: string, { silent }: Moment): boolean {
  return servicesOfApp(view, app).filter(({ Spec }) => !Spec.Mode?.Global)
    .flatMap(({ ID }) => [...view.tasksOfService(ID)])
    .filter(({ DesiredState }) => DesiredState === "running")
    .some(({ NodeID = "" }) => silent.includes(NodeID) || !isReady(view, NodeID));
}

function noCopyText(
  view: View,
  app: string,
  { lost }: Extract<AppFailover, { kind: "no-copy" }>,
): string {
  const node = nameOfNode(view, lost[0]!.nodeId);
  // Newly added data holds back the copies of the rest, which are much newer than a backup.
  const blocking = lost.map((data) => namesThatBlockFailover({ view, ...data }));
  if (blocking.every((names) => names.length > 0)) {
    const uncopied = [...new Set(blocking.flat())].sort();
    const reset = `fleet volume reset ${uncopied.map(shellWord).join(" ")}`;
    return `only ${uncopied.map(dataTitle).join(", ")} of ${app} has no copy yet: start ${node}, ` +
      `or give that data up with ${reset} and try again`;
  }
  const names = [...new Set(lost.map(({ name }) => name))].sort().map(dataTitle).join(", ");
  return `no node that answers has a complete copy of ${names} from ${node}: start ${node}, or use a backup ` +
    `with fleet stack restore ${shellWord(app)}; fleet doctor has the other ways`;
}

function noFitText(view: View, app: string, { set, copy }: SetWithCopy): string {
  const node = nameOfNode(view, copy.nodeId);
  return `${node} has the copy of ${dataTitle(set.names[0]!)}, but may not run its services: ` +
    `see fleet stack ps ${shellWord(app)}, and change the node or their constraints`;
}
