/** The problem of standby copies that cost so much that they are far rarer than a person chose. */
import { type CopiedSet, copiedSets } from "@/src/core/data/failover/copied_sets.ts";
import { paceOfSet } from "@/src/core/data/standby/copy_pace.ts";
import { stretchReason, stretchRemedy } from "@/src/model/data/copy_stretch.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { Problem } from "@/src/model/problem.ts";
import type { View } from "@/src/model/view.ts";
import { LONG_PAUSE_MS } from "../../freeze/long_pause.model.ts";

/** Up to this many chosen intervals, only `fleet status` tells of the longer one. */
const MAX_QUIET_INTERVALS = 2;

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
