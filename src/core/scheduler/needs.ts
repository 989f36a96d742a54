/** Tries whether one node can take several tasks together. */
import { slotName, type Task } from "../../model/tasks/task.ts";
import { dataTitle } from "../../model/data/task_data.ts";
import { foundData, mayStartWithout, type Whereabouts } from "../data/location/whereabouts.ts";
import type { View } from "../../model/view.ts";
import type { Claims } from "./claims.ts";
import { filtersFor } from "./filters.ts";
import type { Filter, Refusal } from "./filter.ts";
import type { NodeInfo } from "./node_info.ts";

/** The cluster, with what the current pass has placed. */
export interface Trial {
  readonly view: View;
  readonly claims: Claims;
  readonly nowMs: number;
}

/** A slot's next task, with all that it needs from a node. */
export interface Need {
  readonly task: Task;
  readonly filters: readonly Filter[];
}

export const needOf = (task: Task, trial: Trial): Need => ({
  task,
  filters: [
    ...filtersFor(trial.view, task, trial.nowMs),
    ...bindingData(task, trial).map(dataFilter),
  ],
});

/** The existing data, and the folders of its project, without which the task must not start. */
export function bindingData(task: Task, { view, claims }: Trial): Whereabouts[] {
  return foundData(view, task, (name) => claims.get(name))
    .filter((found) => !mayStartWithout(view, task, [found]));
}

export const isOn = ({ places }: Whereabouts, nodeId: string | undefined): boolean =>
  places.some(({ NodeID }) => NodeID === nodeId);

export function dataFilter(found: Whereabouts): Filter {
  const { name } = found.data;
  return {
    dynamic: false,
    passes: ({ node }) => isOn(found, node.ID),
    refusal: () => ({
      what: name,
      say: ({ nodes, count }) => `${nodes} ${count === 1 ? "lacks" : "lack"} ${dataTitle(name)}`,
    }),
  };
}

/** Tries all of `needs` on a node, in the place of the tasks that `yields` selects. Books nothing. */
export function refusalOn(
  info: NodeInfo,
  needs: readonly Need[],
  yields: (task: Task) => boolean,
  { claims }: Trial,
): Refusal | undefined {
  const replaced = [...info.tasks(), ...claims.placedOn(info.node.ID)].filter(yields);
  const added: Task[] = [];
  for (const task of replaced) info.count(task, -1);
  try {
    for (const { task, filters } of needs) {
      const refusal = filters.find((filter) => !filter.passes(info))?.refusal(info);
      if (refusal) {
        return { ...refusal, say: (nodes) => `for ${slotName(task)}, ${refusal.say(nodes)}` };
      }
      added.push({ ...task, GenericResources: info.claim(task) });
      info.count(added.at(-1)!, 1);
    }
    return undefined;
  } finally {
    for (const task of added) info.count(task, -1);
    for (const task of replaced) info.count(task, 1);
  }
}
