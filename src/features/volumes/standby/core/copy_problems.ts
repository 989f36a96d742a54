/**
 * The problems that standby copies bring to light: lost data, and copies that cost so much that
 * they are far rarer than a person chose.
 */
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
import { type CopiedSet, copiedSets } from "@/src/core/data/failover/copied_sets.ts";
import { paceOfSet } from "@/src/core/data/standby/copy_pace.ts";
import { stretchReason, stretchRemedy } from "@/src/model/data/copy_stretch.ts";
import { LONG_PAUSE_MS } from "../../freeze/long_pause.model.ts";

/** Up to this many chosen intervals, only `fleet status` tells of the longer one. */
const MAX_QUIET_INTERVALS = 2;

/** One problem for each volume or folder, however many nodes have its copies. */
export function* copyLossProblems(view: View): Iterable<Problem> {
  for (const { ID: name, Places, Copies = [] } of view.all("volume")) {
    if (![...Places, ...Copies].some(({ Lost }) => Lost)) continue;
    for (const { NodeID: from } of Places) {
      const [earliest] = emptiedData(view, { names: [name], from });
      if (earliest) yield lossProblem(view, earliest);
    }
  }
}

function lossProblem(view: View, data: EmptiedData): Problem {
  return {
    Kind: "copy-loss",
    Severity: "warning",
    Subject: dataTitle(data.name),
    Title: "Data is gone since an earlier copy",
    Sentence: `${emptiedText(data)}; ${nameOfNode(view, data.nodeId)} keeps that copy`,
    WayOut: `bring it back with ${bringBackCommand(view, data)}, ` +
      `or accept the present data with fleet volume prune ${goodCopyId(data)}`,
    Page: "#/volumes",
  };
}

export const paceProblems = (view: View): Problem[] =>
  copiedSets(view).flatMap((set) => paceProblem(view, set) ?? []);

function paceProblem(view: View, set: CopiedSet): Problem | undefined {
  const name = set.names[0]!;
  const stretch = (view.get("volume", name)?.Copies ?? [])
    .flatMap(({ NodeID }) => paceOfSet(view, set, NodeID).stretch ?? [])
    .find(({ EveryMs }) => EveryMs > MAX_QUIET_INTERVALS * set.plan.EveryMs);
  if (!stretch) return undefined;
  const isLongPause = stretch.Cause === "freeze" && stretch.CostMs > LONG_PAUSE_MS;
  return {
    Kind: "copy-interval",
    Severity: isLongPause ? "warning" : "notice",
    Subject: set.apps[0] ?? dataTitle(name),
    Title: "Copies are rarer than planned",
    Sentence: stretchReason(stretch),
    WayOut: stretchRemedy(stretch),
    Page: "#/volumes",
  };
}
