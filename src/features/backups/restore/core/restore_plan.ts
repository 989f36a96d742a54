/**
 * Turns a request of `fleet volume restore` into jobs: which data, from which snapshot, on which
 * node. A recovery plans its restores here too.
 */
import { FleetError } from "@/src/base/errors.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { type Group, groupSources } from "./restore_groups.ts";
import { withWholeSnapshots } from "./whole_snapshots.ts";
import { restoreNodes } from "./restore_nodes.ts";
import { allSources, namedSources, type Source } from "./restore_sources.ts";
import { restoreWarnings } from "./restore_warnings.ts";
import { byRank, oneBackupPerStack } from "./snapshot_ranking.ts";
import {
  isOfSameData,
  isSetAside,
  type PlannedRestore,
  type RestorePart,
  type Snapshot,
} from "../../records/model/snapshot.ts";
import { rivalsText } from "../../records/model/backup_origin.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { withoutOldPaths } from "./moved_project.ts";
import { withoutBadBackups } from "./last_good.ts";
import type { RestoreToUndo } from "../../records/model/former_state.ts";
import { workRefusal } from "@/src/model/nodes/working_nodes.ts";
import type { MoveBack, PutBack } from "@/src/features/volumes/kept/kept_tree.model.ts";
import { placeOn, slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import { timeMs } from "@/src/model/meta.ts";
import { choiceText, unusual } from "../../records/model/losses.ts";
import { partialChoice } from "./partial_restores.ts";
import { damagedChoiceText } from "../../records/model/damage_words.ts";

/** Schedules go on between two attempts. A still later backup is the subject of a new restore. */
const SAME_ATTEMPT_MS = 7 * 24 * 3_600_000;

export interface VolumeRestoreRequest {
  /** Without names, all data in the repository is restored. */
  readonly names?: readonly string[];
  /** The node that the person has chosen. Without it, the plan chooses the nodes. */
  readonly nodeId?: string;
  /** The snapshot that the person has chosen. An empty id stands for old files on the node. */
  readonly snapshot?: Snapshot;
}

export interface RestorePlan {
  readonly restores: readonly PlannedRestore[];
  /** Why some of the requested data is not restored. */
  readonly problems: readonly FleetError[];
  /** A sentence for each restore that a restore of everything does not repeat. */
  readonly finished?: readonly string[];
  /** Set for data that a stack's restore has set aside. The undo of that restore brings all back. */
  readonly undo?: RestoreToUndo;
  /** Set for data that was left behind. This move takes the place of a restore. */
  readonly moveBack?: MoveBack;
  /** Set for single files that were set aside. Putting them back takes the place of a restore. */
  readonly putBack?: PutBack;
}

/**
 * The snapshots that a restore of everything may take, the preferred first. It is limited to one
 * backup of each stack, so that the stack's volumes fit each other.
 */
export function snapshotsForAll(view: View, snapshots: readonly Snapshot[]): Snapshot[] {
  const ranked = snapshots.filter(({ Rival }) => !Rival).sort(byRank);
  return withoutOldPaths(view, oneBackupPerStack(withoutBadBackups(view, ranked)));
}

/** Plans one job for each group. A group that cannot be restored gives a problem instead. */
export function planRestores(
  view: View,
  snapshots: readonly Snapshot[],
  request: VolumeRestoreRequest,
): RestorePlan {
  const restoresAll = request.names === undefined;
  // This cluster's snapshots come first, and then the newest.
  const ranked = snapshots.filter(({ Rival }) => !Rival || Rival === request.snapshot?.Rival)
    .sort(byRank);
  const eligible = restoresAll ? snapshotsForAll(view, snapshots) : ranked;
  const { sources, problems } = findSources(view, eligible, request, snapshots);
  // A snapshot can have further volumes than the requested one, and they all come back together.
  const groups = groupSources(withWholeSnapshots(view, sources, eligible));
  const chosenNodes = request.nodeId === undefined ? restoreNodes(view, groups) : undefined;
  // A restore of everything has chosen the last good backups, and says so.
  const mustAskIfUnsure = !restoresAll && !request.snapshot;

  const restores: PlannedRestore[] = [];
  const finished: string[] = [];
  for (const group of groups) {
    // This is a node's id, or an error that says why no node can take the group.
    const nodeId = request.nodeId ?? chosenNodes!.get(group)!;
    const question = mustAskIfUnsure ? whyPersonMustChoose(group, eligible) : undefined;
    const node = nodeId instanceof FleetError ? undefined : view.get("node", nodeId);
    const refusal = node && workRefusal(node, "restores");
    if (question) {
      problems.push(new FleetError("conflict", question));
    } else if (nodeId instanceof FleetError) {
      problems.push(nodeId);
    } else if (restoresAll && isRestoredAlready(view, group, nodeId)) {
      finished.push(finishedText(view, group, nodeId));
    } else if (refusal) {
      problems.push(refusal);
    } else {
      restores.push({
        NodeID: nodeId,
        Node: nameOfNode(view, nodeId),
        Parts: group.map(partOf),
        Warnings: restoreWarnings(view, group, { nodeId, ranked, restoresAll }),
      });
    }
  }
  return { restores, problems, ...(finished.length > 0 && { finished }) };
}

/**
 * Pairs the requested data with its snapshots.
 * @param all also has the snapshots that the restore may not take
 */
function findSources(
  view: View,
  ranked: readonly Snapshot[],
  request: VolumeRestoreRequest,
  all: readonly Snapshot[],
): { sources: Source[]; problems: FleetError[] } {
  const snapshotsByName = Map.groupBy(ranked, ({ Volume }) => Volume);
  const savedNames = new Set(all.map(({ Volume }) => Volume));
  // A restore of everything is silent about other clusters' data that no service here uses.
  const matters = (name: string) =>
    snapshotsByName.has(name) || ranked.length === 0 || servicesMounting(view, name).length > 0;
  const names = request.names ?? [...savedNames].filter(matters).sort();
  const results = names.flatMap((name) => {
    const snapshots = snapshotsByName.get(name);
    if (!snapshots && savedNames.has(name)) {
      const choice = `choose one of fleet volume snapshots ${shellWord(name)} with --snapshot`;
      return [new FleetError("conflict", rivalsText(dataTitle(name), choice))];
    }
    if (!snapshots) {
      return [new FleetError("not-found", `the repository has no backup of ${dataTitle(name)}`)];
    }
    const backedUp = { view, name, snapshots };
    // `allSources` restores the data of every replica, and `namedSources` only the data that the
    // person most likely means.
    return request.names || request.nodeId ? namedSources(backedUp, request) : allSources(backedUp);
  });
  return {
    sources: results.filter((result): result is Source => !(result instanceof FleetError)),
    problems: results.filter((result) => result instanceof FleetError),
  };
}

function partOf({ dataset, snapshot }: Source): RestorePart {
  return {
    Name: dataset.name,
    ...(!isSetAside(snapshot) && { Snapshot: snapshot.ID }),
    ...(snapshot.SavedAs && { SavedAs: snapshot.SavedAs }),
    Time: snapshot.Time,
    Slots: dataset.slots,
  };
}

/**
 * Whether all of the group's data has come back to the node, and is still there. People repeat a
 * restore of everything after a failure, or once a further node has joined. By then the apps whose
 * data is back have written more, so that data stays.
 */
const isRestoredAlready = (view: View, group: Group, nodeId: string): boolean =>
  isReady(view, nodeId) && group.every((source) => isBack(view, source, nodeId));

function isBack(view: View, { dataset, snapshot }: Source, nodeId: string): boolean {
  const volume = view.get("volume", dataset.name);
  const { RestoredAt, Saved, GoneAt, AnewAt } = placeOn(volume, nodeId) ?? {};
  if (!RestoredAt || !Saved || GoneAt || AnewAt) return false;
  const slots = slotsWithDataOn(volume!, nodeId);
  return dataset.slots.every((slot) => slots.includes(slot)) &&
    timeMs(snapshot.Time) < timeMs(RestoredAt) + SAME_ATTEMPT_MS;
}

function finishedText(view: View, group: Group, nodeId: string): string {
  const names = group.map(({ dataset }) => dataset.name);
  const node = nameOfNode(view, nodeId);
  const command = `fleet volume restore --node ${shellWord(node)} ${shellWord(names[0]!)}`;
  const titles = names.map(dataTitle).join(", ");
  return `${titles} on ${node} is restored already, and stays: ${command} restores it again`;
}

/**
 * A restore by name takes no older snapshot by itself. If the newest is damaged, follows a loss of
 * data or is partial, this returns the refusal that asks for `--snapshot`, and otherwise undefined.
 * @param ranked all snapshots, with the preferred ones first
 */
function whyPersonMustChoose(group: Group, ranked: readonly Snapshot[]): string | undefined {
  const snapshots = group.map(({ snapshot }) => snapshot);
  const damaged = snapshots.find(({ Damaged }) => Damaged);
  if (damaged) {
    const whole = ranked.find((other) => isOfSameData(other, damaged) && !other.Damaged);
    return damagedChoiceText(damaged.ID, whole, "--snapshot");
  }
  // `Lost` lists what earlier backups had and this one lacks. `unusual` leaves out the losses that
  // happen again and again, as when an inbox is emptied.
  const afterLoss = snapshots.find(({ Lost }) => unusual(Lost).length > 0);
  if (afterLoss) return choiceText(unusual(afterLoss.Lost), "--snapshot", afterLoss.ID);
  return partialChoice(group, ranked);
}
