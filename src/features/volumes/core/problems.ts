/**
 * The problems of single volumes, for `fleet doctor` and the dashboard: tasks without their data,
 * late standby copies, and a policy that lets tasks start without their data.
 */
import { withCause } from "@/src/base/errors.ts";
import type { ListedVolume } from "../inventory/volume_list.model.ts";
import { failoverProblems } from "../standby/core/failover_problems.ts";
import { copyLossProblems, paceProblems } from "../standby/core/copy_problems.ts";
import { listVolumes } from "../listing/volume_list.core.ts";
import { dataFlaw } from "@/src/core/data/waits/data_flaws.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { humanDuration } from "@/src/base/duration.ts";
import { absentNodes, nodesOf } from "@/src/core/problems/absent_nodes.ts";
import { timeMs } from "@/src/model/meta.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { action, type Check, fine, type Problem } from "@/src/model/problem.ts";
import { paceOfVolume } from "@/src/core/data/standby/copy_pace.ts";
import { appsCovering } from "@/src/core/data/standby/covered_data.ts";
import { tasksWith } from "../inventory/core/volume_users.ts";

/** A copy is overdue at this many times the age at which the next one should have arrived. */
const LATE_INTERVALS = 2;
/** With a short interval, a restart or an election must not be enough for a warning. */
const MIN_LATE_MS = 2 * 60_000;

export function* problems(view: View, nowMs: number): Iterable<Check> {
  yield* dataChecks(view, nowMs);
  yield* paceProblems(view);
  yield* copyLossProblems(view);
  yield* policyNotice(view);
}

function dataChecks(view: View, nowMs: number): Check[] {
  const rows = listVolumes(view, nowMs);
  const found = failoverProblems(view, nowMs);
  for (const row of rows) {
    found.push(...missingDataProblems(view, row), ...copyProblems(view, row, nowMs));
  }
  // A row is one volume on one node. It is `Available` if that node is reachable.
  const used = rows.filter(({ Tasks, Available }) => Tasks.length > 0 && Available).length;
  if (found.length > 0 || used === 0) return found;
  return [
    fine("cluster", `${used} ${used === 1 ? "volume is" : "volumes are"} where the tasks are`),
  ];
}

function* policyNotice(view: View): Iterable<Check> {
  if (clusterOf(view)?.Policy?.Volumes === "stay") return;
  const Sentence = "the tasks of a lost or drained node start elsewhere with empty volumes";
  const WayOut = "fleet policy set --volumes stay";
  yield { Kind: "volume-policy", Severity: "notice", Subject: "cluster", Sentence, WayOut };
}

/** The common fields of a warning whose way out is `fleet volume VERB NAME`. */
export const warningAbout = (name: string, verb: string): Omit<Problem, "Kind" | "Sentence"> => ({
  Severity: "warning",
  Subject: dataTitle(name),
  Title: "A volume has no new copy or backup",
  WayOut: `fleet volume ${verb} ${shellWord(name)}`,
  Page: "#/volumes",
});

/** Warns if running tasks lack their newest data. */
function* missingDataProblems(view: View, row: ListedVolume): Iterable<Problem> {
  const { Name, NodeID, Tasks } = row;
  const warning = warningAbout(Name, "inspect");
  const [flaw] = tasksWith(view, NodeID, Name).flatMap((task) => dataFlaw(view, task) ?? []);
  // A failover that has worked is one problem for its whole app.
  if (!flaw || flaw.isCopy) return;
  const place = view.get("volume", Name)?.Places.find((place) => place.NodeID === NodeID);
  // `NewerOn` is the node with the data that the tasks should have used. `flaw.isMove` says that
  // the way out is to move that data here.
  const newerNodeId = place?.NewerOn;
  const movePage = `#/volumes/move/${newerNodeId}/${encodeURIComponent(Name)}?to=${NodeID}`;
  const moveNote = flaw.isMove ? "; a move sets aside what they wrote" : "";
  yield {
    ...warning,
    Kind: "volume-data",
    Title: "A service runs without its data",
    LacksData: true,
    Sentence: `${Tasks.join(", ")}: ${flaw.Problem}${moveNote}`,
    WayOut: flaw.Command ?? warning.WayOut,
    Actions: flaw.isMove && newerNodeId ? [action("Move the data…", movePage)] : [],
  };
}

/** Warns if the standby copies of a volume in use fail or are overdue. */
function* copyProblems(view: View, row: ListedVolume, nowMs: number): Iterable<Problem> {
  const { Name, NodeID, CopyPlan, CopyProblem, Copies, Tasks } = row;
  if (!CopyPlan || Tasks.length === 0 || !row.Available) return;
  // 0 if there is no copy.
  const newestMs = Math.max(0, ...Copies.map(({ At }) => timeMs(At)));
  // An app's standby has one problem of its own until all its data has a first copy.
  if (newestMs === 0 && appsCovering(view, view.get("volume", Name), NodeID).length > 0) return;
  const volume = view.get("volume", Name);
  const copies = volume?.Copies?.filter(({ From }) => From === NodeID) ?? [];
  const isRecent = copies.some((copy) => {
    const { arrivalAgeMs } = paceOfVolume(volume, { from: NodeID, plan: CopyPlan }, copy.NodeID);
    return nowMs - timeMs(copy.At) <= Math.max(LATE_INTERVALS * arrivalAgeMs, MIN_LATE_MS);
  });
  if (CopyProblem === undefined && isRecent) {
    yield* leaseProblems(view, row);
    return;
  }
  const Cause = CopyProblem ?? "no new copy was made";
  const age = newestMs
    ? `the last copy is ${humanDuration(nowMs - newestMs)} old`
    : "there is no copy yet";
  const Sentence = `${Cause}; ${age}${absentNodes(view, copies)}`;
  yield {
    ...warningAbout(Name, "inspect"),
    Kind: "volume-copy",
    Sentence,
    Cause,
    Nodes: nodesOf(view, [row, ...copies]),
  };
}

/**
 * Warns if a standby copy could not replace lost data automatically. For that, the data's node
 * needs a lease: a right to write that runs out, unless the leader or other nodes ("witnesses")
 * renew it. There is no warning while a witness is down, because that is reported already.
 */
function* leaseProblems(
  view: View,
  { Name, Node, NodeID, CopyPlan }: ListedVolume,
): Iterable<Problem> {
  const { Problem: why, Witnesses = [] } = view.get("node", NodeID)?.Lease ?? {};
  // `TakeOverMs` is the wait before an automatic failover. It is 0 if only a person starts one.
  if (!CopyPlan?.TakeOverMs || why === undefined) return;
  if (Witnesses.some(({ NodeID }) => view.get("node", NodeID)?.Status.State !== "ready")) return;
  yield {
    ...warningAbout(Name, "inspect"),
    Kind: "volume-copy",
    Title: "No automatic failover",
    Sentence: withCause(`there is no automatic failover, because ${Node} got no lease`, why),
  };
}
