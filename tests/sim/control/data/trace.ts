import { slotName } from "@/src/model/tasks/task.ts";
import type { Applied } from "@/src/model/view.ts";
import type { World } from "./world.ts";

/** Adds the store's changes of tasks, nodes and volumes to the events of a run. */
export function traceStore(world: Pick<World, "managers" | "trace">): void {
  const last = new Map<string, string>();
  world.managers.truth.onApply((changes) => {
    for (const change of changes) {
      const { table, object: { ID } } = change;
      if (!["task", "node", "volume"].includes(table)) continue;
      const text = change.op === "remove" ? "is removed" : textOf(change);
      if (last.get(ID) !== text) {
        world.trace(`    ${table} ${table === "task" ? ID.slice(0, 5) : ID} ${text}`);
      }
      last.set(ID, text);
    }
  });
}

function textOf({ table, object }: Applied): string {
  if (table === "node") return `${object.Status.State} ${object.Spec.Availability}`;
  if (table === "task") {
    const { NodeID = "", DesiredState, Status: { State, Err = "" } } = object;
    const state = ["accepted", "preparing"].includes(State) ? "assigned" : State;
    return `${slotName(object)} ${NodeID} ${state}, desired ${DesiredState} ${Err}`;
  }
  const { ID: _, Version: __, CreatedAt: ___, UpdatedAt: ____, ...rest } = object;
  return JSON.stringify(rest).replaceAll('"', "").replace(/\d{4}-\d\d-\d\dT00:/g, "");
}
