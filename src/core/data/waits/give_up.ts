/**
 * Works out the last resort after a loss of data: `fleet volume reset`, which gives the data up.
 * The task then starts empty, or with other data that it finds, such as data that it has left on a
 * node earlier (`isLeft`).
 */
import { copiedSetOf, copiesOn } from "../failover/copied_sets.ts";
import { isLeft, placeOn } from "../location/places.ts";
import { isLostOn } from "../location/reach.ts";
import { usableCopy } from "../failover/failovers.ts";
import { type Loss, mayRun, type WayOut } from "./loss.ts";

/** The reset that gives up as little data as possible. */
export function giveUp(loss: Loss): WayOut {
  const uncopied = namesThatBlockFailover(loss);
  if (uncopied.length > 0) return { kind: "reset-uncopied", names: uncopied };
  const names = loss.lost.length > 0 ? loss.lost.map(({ ID }) => ID) : [loss.name];
  return { kind: "reset", names, ...dataAfterReset(loss) };
}

/**
 * A set is the data that fails over together, so one name without a standby copy blocks the rest.
 * Returns these names if all of them are lost, and if other data of the set has a copy.
 */
export function namesThatBlockFailover(
  { view, name, nodeId }: Pick<Loss, "view" | "name" | "nodeId">,
): string[] {
  const set = copiedSetOf(view, name, nodeId);
  if (!set || usableCopy(view, set)) return [];
  const hasCopy = (name: string) =>
    [...view.all("node")].some(({ ID }) => copiesOn(view, { names: [name], from: nodeId }, ID)[0]);
  const isLost = (name: string) => isLostOn(view, name, nodeId);
  const uncopied = set.names.filter((name) => !hasCopy(name));
  return uncopied.length < set.names.length && uncopied.every(isLost) ? uncopied : [];
}

/**
 * The nodes on which the task would find data after a reset, and so would not start empty. Older
 * data counts only if every node that can run the task has some.
 */
function dataAfterReset({ view, task, lost }: Loss): { olderOn: string[]; isUnused: boolean } {
  const nodes = [...view.all("node")].filter((node) => mayRun(view, task, node))
    .map(({ ID }) => ID);
  const hasOlder = (id: string) => lost.some((volume) => isLeft(volume, id));
  // A task without data goes to data that no task is known to have used.
  const unused = nodes.filter((id) =>
    lost.some((volume) => {
      const { Filled, Users = [], Dismissed } = placeOn(volume, id) ?? {};
      return Filled && Users.length === 0 && !Dismissed;
    })
  );
  if (unused.length > 0) return { olderOn: unused, isUnused: true };
  return { olderOn: nodes.every(hasOlder) ? nodes : [], isUnused: false };
}
