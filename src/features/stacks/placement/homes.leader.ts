/**
 * The leader's loop that keeps the record `Home` of each project up to date. If the record has the
 * mark `Gathers`, the loop also brings the project's tasks to its node.
 */
import { isAvailable } from "@/src/core/scheduler/filters.ts";
import { gather } from "@/src/core/scheduler/gathering.ts";
import { nextRecord } from "@/src/core/scheduler/project_home.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { type ProjectHome, projectOf } from "@/src/model/stacks/project_home.ts";
import type { Applied, Change, View } from "@/src/model/view.ts";
import type { Reconciler } from "@/src/roles/manager/control_loop.ts";
import type { Stack } from "../records/model/stack.ts";
import { homeIdOf, putOn } from "./core/chosen_nodes.ts";
import { isBroughtByPerson } from "@/src/core/scheduler/away.ts";

const allProjects = (view: View): string[] =>
  [...view.all("stack")].filter(({ Rules }) => Rules === "compose").map(({ ID }) => ID).sort();

/** The projects whose record a change of the store can affect. */
function affectedProjects({ table, op, object, previous }: Applied, view: View): string[] {
  if (table === "stack") return [object.ID];
  if (table === "service") {
    const project = projectOf(object.Spec);
    return project === undefined ? [] : [project];
  }
  if (table === "volume") {
    // A project follows its data. These are the stacks that have used the volume on any node.
    return object.Places.flatMap(({ Users = [] }) => Users).flatMap(({ Stack }) => Stack ?? []);
  }
  if (table === "task") {
    const stack = view.get("stack", object.ServiceAnnotations?.Labels?.[STACK_LABEL] ?? "");
    if (stack?.Rules !== "compose") return [];
    // Tasks matter only while the project has no record, or while they must still move to its node.
    const isGathered = stack.Home && !stack.Home.Gathers;
    return isGathered ? [] : [stack.ID];
  }
  // Of a node's fields, only its state and its availability matter for a project.
  const isMinorNodeUpdate = table === "node" && op === "update" &&
    object.Status.State === previous?.Status.State &&
    object.Spec.Availability === previous.Spec.Availability;
  return isMinorNodeUpdate ? [] : allProjects(view);
}

/** A changed record is stored first. The loop's next run then gathers the tasks. */
function changesOfProject(view: View, name: string, nowMs: number): Change[] {
  const stack = view.get("stack", name);
  if (!stack) return [];
  const record = nextRecord(view, name, stack.Home, nowMs);
  if (!record) return [];
  if (record !== stack.Home) return [storeRecord(withChoice(view, stack, record), record)];
  return record.Gathers ? gatherTasks(view, stack, record, nowMs) : [];
}

/** A person who moves or restores all data of a project to a node puts the project there. */
function withChoice(view: View, stack: Stack, { NodeID, Away }: ProjectHome): Stack {
  const isPut = !Away && NodeID !== homeIdOf(stack) && isBroughtByPerson(view, stack.ID, NodeID);
  return isPut ? { ...stack, ...putOn(view, NodeID) } : stack;
}

/** Tells the tasks on other nodes to move to the project's node, and removes the mark `Gathers`. */
function gatherTasks(view: View, stack: Stack, record: ProjectHome, nowMs: number): Change[] {
  const node = view.get("node", record.NodeID);
  if (!node || !isAvailable({ node })) return [];
  const taskChanges = gather(view, stack.ID, node, nowMs);
  // Without a result, other work is replacing the tasks, so the mark stays for a later run.
  if (!taskChanges) return [];
  const { Gathers: _, ...withoutMark } = record;
  return [...taskChanges, storeRecord(stack, withoutMark)];
}

function storeRecord(stack: Stack, Home: ProjectHome): Change {
  return { op: "update", table: "stack", object: { ...stack, Home } };
}

export const homeReconciler: Reconciler = {
  name: "homes of projects",
  tables: ["stack", "service", "task", "volume", "node"],
  allKeys: allProjects,
  keysOf: affectedProjects,
  reconcile: (view, name, nowMs) => ({ changes: changesOfProject(view, name, nowMs) }),
};
