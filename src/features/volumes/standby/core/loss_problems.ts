/** The problem of data that a standby copy has found emptied, shrunk or made anew. */
import { type CopiedSet, copiedSets } from "@/src/core/data/failover/copied_sets.ts";
import {
  bringBackCommand,
  type EmptiedData,
  emptiedData,
  emptiedText,
  goodCopyId,
} from "@/src/core/data/failover/emptied_copies.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { Problem } from "@/src/model/problem.ts";
import type { View } from "@/src/model/view.ts";

/** One problem for each volume or folder, however many nodes have its copies. */
export function* copyLossProblems(view: View): Iterable<Problem> {
  const hasLoss = [...view.all("volume")].some(({ Copies }) => Copies?.some(({ Lost }) => Lost));
  if (!hasLoss) return;
  for (const set of copiedSets(view)) {
    const byName = Map.groupBy(emptiedData(view, set), ({ name }) => name);
    for (const [earliest] of byName.values()) yield lossProblem(view, set, earliest!);
  }
}

function lossProblem(view: View, { plan }: CopiedSet, data: EmptiedData): Problem {
  const failover = plan.TakeOverMs === 0 ? "" : ", and there is no automatic failover meanwhile";
  return {
    Kind: "copy-loss",
    Severity: "warning",
    Subject: dataTitle(data.name),
    Title: "Data is gone since an earlier copy",
    Sentence: `${emptiedText(data)}; ${nameOfNode(view, data.nodeId)} keeps that copy${failover}`,
    WayOut: `bring it back with ${bringBackCommand(view, data)}, ` +
      `or accept the present data with fleet volume prune ${goodCopyId(data)}`,
    Page: "#/volumes",
  };
}
