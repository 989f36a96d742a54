/**
 * The second half of a failover: has a node adopt the standby copies that the leader has chosen.
 */
import { placeOn } from "@/src/core/data/location/places.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import { overlaps } from "@/src/model/data/task_data.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import type { JobLink } from "../../jobs/job_link.calls.ts";
import { replaceOnNodes } from "../../replace/calls/replace_steps.ts";
import { foldersOfOthers } from "../../inventory/core/inner_folders.ts";

/**
 * The copies that a failover has chosen, and that a ready node must still put in place. `at` is the
 * time recorded for the loss, which all copies of one failover share.
 */
export function pendingAdoptions(view: View): { name: string; nodeId: string; at: string }[] {
  const isReady = (nodeId: string) => view.get("node", nodeId)?.Status.State === "ready";
  const volumes = [...view.all("volume")].sort((a, b) => a.ID < b.ID ? -1 : 1);
  return volumes.flatMap((volume) =>
    volume.Places
      .filter((place) => place.Adopting && isReady(place.NodeID))
      .map((place) => ({
        name: volume.ID,
        nodeId: place.NodeID,
        at: timeText(timeMs(place.FromCopy?.LostAt)),
      }))
  );
}

/** Makes the node's copies the data of their volumes. Other apps' folders in them stay. */
export async function adoptCopies(
  link: JobLink,
  { nodeId, at }: { readonly nodeId: string; readonly at: string },
  names: readonly string[],
): Promise<void> {
  const parts = names.map((name) => ({ name }));
  const ofOtherApps = foldersOfOthers(link.store, names, { nodeId, usedOn: nodeId })
    .filter(({ inner }) => inner !== "")
    .map(({ name, inner }) => ({ name, inner }));
  const request = { at, source: "copies", parts, ofOtherApps } as const;
  await replaceOnNodes(link, "replace", [{ nodeId, request }]);
}

/**
 * Splits the data of failovers that were decided at the same time, so that an app whose copy cannot
 * be put in place holds up no other. Data stays together if one app uses it, if its folders overlap,
 * or if neither has a known app. Each list is sorted.
 */
export function splitByApp(view: View, nodeId: string, names: readonly string[]): string[][] {
  const appsOf = (name: string): string[] =>
    (placeOn(view.get("volume", name), nodeId)?.Users ?? [])
      .map(({ Stack, Slot }) => Stack ?? serviceOfSlot(Slot));
  const belongTogether = (a: string, b: string): boolean =>
    overlaps(a, b) || appsOf(a).length + appsOf(b).length === 0 ||
    appsOf(a).some((app) => appsOf(b).includes(app));
  let lists: string[][] = [];
  for (const name of names) {
    const related = lists.filter((list) => list.some((other) => belongTogether(name, other)));
    lists = [...lists.filter((list) => !related.includes(list)), [...related.flat(), name].sort()];
  }
  return lists;
}
