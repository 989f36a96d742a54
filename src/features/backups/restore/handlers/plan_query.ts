/**
 * Turns the names that a person has given to `fleet volume restore` into a plan. `NAME@TIME` stands
 * for set-aside data.
 */
import { FleetError } from "@/src/base/errors.ts";
import { planRestores, type RestorePlan } from "../core/restore_plan.ts";
import type { Snapshot } from "../../records/model/snapshot.ts";
import type { Backend } from "@/src/api/backend.ts";
import { chosenSnapshot, snapshotsOf } from "../../repository/handlers/read_repository.ts";
import { asidePlan } from "./find_aside.ts";
import { KEPT_ID } from "@/src/features/volumes/kept/kept_tree.model.ts";
import { folderMoves, presentName, withPresentPaths } from "../core/moved_snapshots.ts";

interface PlanQuery {
  /** Empty for all data in the repository. */
  readonly names: readonly string[];
  readonly nodeId?: string;
  /** The beginning of a snapshot's id, or empty. */
  readonly snapshotPrefix: string;
}

/** Plans the restores. Also returns the snapshots from which the plan has chosen. */
export async function planOf(
  backend: Backend,
  { names: given, snapshotPrefix, ...target }: PlanQuery,
  signal: AbortSignal,
): Promise<RestorePlan & { readonly snapshots: readonly Snapshot[] }> {
  if (given.some((name) => KEPT_ID.test(name))) {
    checkAsideIsAlone(given, snapshotPrefix);
    return { ...await asidePlan(backend, given[0]!, target.nodeId, signal), snapshots: [] };
  }
  const { value: names } = await backend.read((view) => {
    const moves = folderMoves(view);
    return [...new Set(given.map((name) => presentName(view, name, moves)))];
  });
  const [first = ""] = names;
  if (snapshotPrefix !== "" && names.length !== 1) {
    throw new FleetError("invalid", "a snapshot is of one volume: name only that");
  }
  // Without a name, the snapshots of all data are listed. A restore of everything needs only the
  // newest of each.
  const onlyName = names.length === 1 ? first : undefined;
  const restoresAll = names.length === 0;
  const snapshots = await presentSnapshots(backend, onlyName, signal, { newest: restoresAll });
  const request = {
    ...target,
    ...(names.length > 0 ? { names } : {}),
    ...(snapshotPrefix === ""
      ? {}
      : { snapshot: chosenSnapshot(snapshots, first, snapshotPrefix) }),
  };
  const { value } = await backend.read((view) => planRestores(view, snapshots, request));
  return { ...value, snapshots };
}

/** Like `snapshotsOf`, but a folder that has moved also has the snapshots of its old paths. */
export async function presentSnapshots(
  backend: Backend,
  name: string | undefined,
  signal: AbortSignal,
  options: { readonly newest?: boolean } = {},
): Promise<Snapshot[]> {
  const { value: moves } = await backend.read(folderMoves);
  const hasMoved = moves.some(({ To }) => To === name);
  const saved = await snapshotsOf(backend, hasMoved ? undefined : name, signal, options);
  return (await backend.read((view) => withPresentPaths(view, saved, moves))).value;
}

function checkAsideIsAlone(names: readonly string[], snapshotPrefix: string): void {
  if (names.length > 1 || snapshotPrefix !== "") {
    throw new FleetError(
      "invalid",
      "name set-aside data alone: the other data of its tasks comes back with it",
    );
  }
}
