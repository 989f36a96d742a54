/** Tells the target of a move which of its own old data the app has gone on from. */
import { type Handover, handoverOf, namesOfHandover } from "@/src/core/data/failover/handovers.ts";
import { isLeft, placeOn } from "@/src/core/data/location/places.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { View } from "@/src/model/view.ts";
import type { ArrivingPart } from "../../jobs/data_calls.model.ts";

export function arrivingParts(view: View, names: readonly string[], to: string): ArrivingPart[] {
  return names.map((name) => {
    const sentAs = sentFrom(view.get("volume", name), to);
    return sentAs === undefined ? { name } : { name, sentAs };
  });
}

/** The handovers of this data by the node, each with all its data, as the call `data-compare` takes them. */
export function handoversToCheck(
  view: View,
  names: readonly string[],
  nodeId: string,
): { names: string[]; to: string; sentAs: string }[] {
  const handovers = names.flatMap((name) => handoverOf(view.get("volume", name), nodeId) ?? []);
  const distinct = new Map(handovers.map((handover) => [handover.At, handover]));
  return [...distinct.values()].map((handover) => ({
    names: namesOfHandover(view, nodeId, handover),
    to: handover.To,
    sentAs: idOf(handover),
  }));
}

const idOf = ({ At }: Handover): string => `handover ${At}`;

/**
 * The handover or the last move, if it has taken every write off the node, and no task has used data
 * there since.
 */
function sentFrom(volume: Volume | undefined, nodeId: string): string | undefined {
  const handover = handoverOf(volume, nodeId);
  if (handover) return idOf(handover);
  if (!volume || isLeft(volume, nodeId)) return undefined;
  const { ID, From, Problem } = volume.LastMove ?? {};
  return From === nodeId && Problem === undefined ? ID : undefined;
}

/** Whether the records show files on the node that a move of the data would have to set aside. */
export function hasKnownDataInTheWay(view: View, name: string, nodeId: string): boolean {
  const volume = view.get("volume", name);
  return !!placeOn(volume, nodeId)?.Filled && sentFrom(volume, nodeId) === undefined;
}
