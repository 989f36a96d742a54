/** Decides which datasets a restore of one volume or folder replaces, and from which snapshot. */
import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { isReplica } from "@/src/model/data/volume_backup.ts";
import type { Snapshot } from "../../records/model/snapshot.ts";
import { type Dataset, isLost } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { type Choice, selectDatasets } from "./dataset_choice.ts";
import {
  type BackedUpName,
  currentDatasets,
  splitReplicas,
  withUnrecorded,
} from "./restore_datasets.ts";
import { defaultSnapshot, ownSnapshot, unclaimedSnapshots } from "./snapshot_owners.ts";

/** A snapshot, and the dataset that it replaces. */
export interface Source {
  readonly dataset: Dataset;
  readonly snapshot: Snapshot;
}

/** The sources for `restore --all`: one for each replica, and for each node of a global service. */
export function allSources(backedUp: BackedUpName): (Source | FleetError)[] {
  // Snapshots add the datasets that the store does not know, and separate replicas that share their
  // data now, but were saved apart.
  const datasets = withUnrecorded(backedUp, currentDatasets(backedUp))
    .flatMap((dataset) => splitReplicas(backedUp, dataset));
  // This list is parallel to `datasets`, and has undefined where a dataset has no snapshot.
  const ownSnapshots = datasets.map((dataset) => ownSnapshot(backedUp, dataset, datasets));
  const unclaimed = unclaimedSnapshots(backedUp, datasets, ownSnapshots);
  const sources: (Source | FleetError)[] = [];
  for (const [index, dataset] of datasets.entries()) {
    // A dataset without a snapshot of its own may take one whose owner is unknown. It does so if
    // its data is lost, or if the snapshot is from another cluster (`Foreign`), whose nodes can
    // have other names.
    const mayGuess = !dataset.isGlobal && (isLost(backedUp.view, dataset) || unclaimed[0]?.Foreign);
    const snapshot = ownSnapshots[index] ?? (mayGuess ? unclaimed.shift() : undefined);
    // A global service's dataset without a snapshot is on a new node, which has lost nothing.
    if (!snapshot && dataset.isGlobal) continue;
    sources.push(snapshot ? { dataset, snapshot } : noBackup(dataset));
  }
  return sources;
}

/**
 * The sources for a restore that names the volume. Lost data comes first, so that a replica's
 * healthy data is only replaced if `--node` or `--snapshot` selects it.
 */
export function namedSources(backedUp: BackedUpName, choice: Choice): (Source | FleetError)[] {
  const current = currentDatasets(backedUp);
  const datasets = current.length > 0 ? current : withUnrecorded(backedUp, []);
  const selected = selectDatasets(backedUp, datasets, choice);
  if (selected.length === 0) {
    const hosts = datasets.map(({ host }) => host).sort().join(", ");
    const text = `${dataTitle(backedUp.name)} has different data on ${hosts}: name one with --node`;
    return [new FleetError("invalid", text)];
  }
  return selected.map((dataset) => {
    const snapshot = choice.snapshot ?? defaultSnapshot(backedUp, dataset, datasets);
    return snapshot ? { dataset, snapshot } : noBackup(dataset);
  });
}

/** Names a dataset's owner in messages: its replicas, such as `db.2`, or else its node. */
export const ownerText = ({ slots, host }: Pick<Dataset, "slots" | "host">): string =>
  slots.filter(isReplica).join(", ") || (host ?? "an unknown node");

function noBackup(dataset: Dataset): FleetError {
  const title = `${dataTitle(dataset.name)} of ${ownerText(dataset)}`;
  const command = `fleet volume snapshots ${shellWord(dataset.name)}`;
  return new FleetError(
    "not-found",
    `the repository has no backup of ${title}: choose one of ${command} with --snapshot and --node`,
  );
}
