/** Chooses the saved states from which a recovery may start. */
import { FleetError } from "@/src/base/errors.ts";
import { shownUrl } from "@/src/features/volumes/replace/model/repository_access.ts";
import {
  makerText,
  newestOfEachCluster,
  realCluster,
  type StateSnapshot,
} from "../../repository/model/cluster_traces.ts";
import { shortResticId } from "../../repository/model/restic_ids.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { descentOf } from "@/src/model/cluster/descent.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { findCluster } from "@/src/core/control/lookup.ts";

/**
 * The state with the id `wanted`, or else the states of the real cluster. Newest first.
 * @throws FleetError not-found; invalid if the repository does not show which cluster is meant
 */
export function statesToTry(
  listed: readonly StateSnapshot[],
  wanted: string | undefined,
  url: string,
): readonly StateSnapshot[] {
  const found = listed.filter(({ ID }) => wanted === undefined || ID === shortResticId(wanted));
  if (found.length === 0) throw noState(wanted, url);
  const newest = newestOfEachCluster(found);
  const real = realCluster(newest.map(({ Maker }) => Maker));
  if (real) return found.filter(({ Maker }) => Maker.ID === real.ID);
  const choices = newest.map((state) => `${state.ID} (${makerText(state)})`).join(", ");
  throw new FleetError(
    "invalid",
    `several clusters use this repository: choose a state with --snapshot, from ${choices}`,
  );
}

function noState(wanted: string | undefined, url: string): FleetError {
  const text = wanted === undefined
    ? `the repository at ${
      shownUrl(url)
    } has no state of a cluster: restore a file of fleet backup, or make a new cluster and use fleet stack restore`
    : `the repository has no state ${wanted}: restic snapshots --tag fleet-state lists them`;
  return new FleetError("not-found", text);
}

/** Says which other clusters the repository has, and how to take one of them instead. */
export function otherClusterNotes(
  listed: readonly StateSnapshot[],
  { Maker: chosen }: StateSnapshot,
): string[] {
  const isEndedAncestor = ({ Maker }: StateSnapshot) =>
    chosen.Ancestors.some(({ ID, Until }) =>
      ID === Maker.ID && timeMs(Maker.LastAt) <= timeMs(Until)
    );
  return newestOfEachCluster(listed)
    .filter((state) => state.Maker.ID !== chosen.ID && !isEndedAncestor(state))
    .map((state) =>
      `another cluster has used this repository (${
        makerText(state)
      }): --snapshot ${state.ID} takes that one`
    );
}

/**
 * Records that a person or the evidence has chosen the new cluster's ancestor, and that all backups
 * of that ancestor so far are older than the new cluster, whatever this machine's clock says.
 */
export function settleDescent(tx: Transaction, { Maker }: StateSnapshot): void {
  const cluster = findCluster(tx);
  const { ID, Ancestors } = descentOf(cluster);
  const parent = Ancestors.at(-1)!;
  const Until = timeText(Math.max(timeMs(parent.Until), timeMs(Maker.LastAt)));
  const Descent = { ID, Ancestors: Ancestors.with(-1, { ID: parent.ID, Until }) };
  tx.update("cluster", { ...cluster, Descent });
}
