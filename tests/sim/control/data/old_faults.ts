/**
 * Faults that fleet once had. Each is put back by patches of temporary copies of source files,
 * and the simulator must find it.
 */
import type { Patch } from "../patches.ts";
import type { DataOptions } from "./world.ts";

export interface OldFault extends Patch {
  /** Removes a second guard against the same fault. */
  readonly also?: Patch;
  /** Settings that lead to the fault within a few seeds. */
  readonly options: Partial<DataOptions>;
  readonly failure: RegExp;
}

const PLAIN: Partial<DataOptions> = {
  nodes: 3,
  policy: "stay",
  services: 2,
  sharing: 0,
  replicated: 0,
  hasCopies: false,
  length: 6,
};

const NO_CHECK: Patch = {
  file: "src/roles/agent/agent.ts",
  replace: ["options.data?.guard(task, controller) ?? controller", "controller"],
};

export const OLD_FAULTS: Readonly<Record<string, OldFault>> = {
  "a restart starts first": {
    file: "src/core/orchestrator/rollout.ts",
    replace: ["!isWished || pace.isSetByPerson", "true"],
    also: {
      file: "src/model/services/restart.ts",
      replace: ["writtenSources(TaskTemplate).length > 0", "false"],
    },
    options: { ...PLAIN, steps: ["restart"] },
    failure: /^rule 1: .* both write to \S+$/,
  },
  "a replica joins another's data": {
    file: "src/core/scheduler/data.ts",
    replace: ["task.Slot! > MAX_RECORDED_SLOT", "true"],
    options: { ...PLAIN, nodes: 2, replicated: 1, steps: ["scale", "power loss"] },
    failure: /^rule 1: .* the data of/,
  },
  "a crash moves a task away": {
    file: "src/core/scheduler/data.ts",
    replace: [
      "if (first) {",
      "if (first && ![...view.tasksOfService(task.ServiceID!)].some((t) => t.Status.State === 'failed')) {" +
      "const there = besideData(task, needed, taken, pass);" +
      "if (!('Kind' in there) || !mayStartWithout(view, task, needed)) return there;" +
      "} else if (first) { return pass.group.place(task); } else if (first) {",
    ],
    options: { ...PLAIN, policy: "anywhere", length: 12, steps: ["image", "program ends"] },
    failure: /^rule 2: .* starts without/,
  },
  "a shared new volume is split": {
    file: "src/core/scheduler/claims.ts",
    replace: ["task.Slot === undefined", "true"],
    also: { file: "src/core/scheduler/first_node.ts", replace: ["infos.length < 2", "true"] },
    options: { ...PLAIN, services: 0, length: 2, steps: ["deploy a pair"] },
    failure: /^rule 2: .* does not find/,
  },
  "no look before placement": {
    file: "src/core/scheduler/data.ts",
    replace: ["awaitsNodeReports(view, task)", "false"],
    options: { ...PLAIN, services: 0, length: 3, steps: ["fill and deploy"] },
    failure: /^rule 2: .* does not find the data that a person/,
  },
  "bind mounts do not count": {
    file: "src/model/data/task_data.ts",
    replace: ['if (Type === "bind") return isFolder(Source) ? Source : undefined;', ""],
    options: { ...PLAIN, services: 4, steps: ["availability"] },
    failure: /^rule 2: .* to \/srv\//,
  },
  "a rejoined machine is not recognised": {
    file: "src/features/volumes/inventory/core/rejoined_machines.ts",
    replace: ["former.NodeID === nodeId", "true"],
    options: { ...PLAIN, nodes: 1, length: 2, steps: ["leave and join"] },
    failure: /^rule [24]: /,
  },
  "no wait for a stopping task": {
    file: "src/roles/agent/last_writers.ts",
    replace: ["own.length === 0", "true"],
    options: { ...PLAIN, steps: ["create again", "slow stops"] },
    failure: /^rule 1: .* both write to \S+$/,
  },
  "the node does not check emptied data": {
    ...NO_CHECK,
    options: { ...PLAIN, length: 12, steps: ["stop or start", "emptied volume"] },
    failure: /^rule 2: .* starts without/,
  },
  "the node does not check after a restore of the cluster": {
    ...NO_CHECK,
    options: { ...PLAIN, nodes: 2, length: 8, steps: ["wiped disk", "restore the cluster"] },
    failure: /^rule 2: .* starts without/,
  },
  "a stack that is down forgets its data": {
    file: "src/core/data/location/uses.ts",
    replace: ["followsCompose(service?.Spec.Labels) && { Lasting", "false && { Lasting"],
    options: { ...PLAIN, services: 0, length: 12, steps: ["up", "down", "unmounted folder"] },
    failure: /^rule 2: site_.* starts without/,
  },
  "a cut-off node does not stop": {
    file: "src/roles/agent/agent.ts",
    replace: ["leases?.guard(resuming) ?? resuming", "resuming"],
    options: {
      ...PLAIN,
      nodes: 5,
      hasCopies: true,
      length: 35,
      // The other steps make partitions rare enough that a node with a copy stays connected.
      steps: ["partition", "restart", "secret", "config", "program ends", "slow stops"],
    },
    failure: /^rule 1: .* the copy that took over/,
  },
};

export const patchesOf = (fault: OldFault): Patch[] => fault.also ? [fault, fault.also] : [fault];
