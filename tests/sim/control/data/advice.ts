/** After the storm, the person repairs the machines and follows the advice of waiting tasks. */
import { appFailover } from "@/src/core/data/failover/app_failover.ts";
import { slotName, type Task } from "@/src/model/tasks/task.ts";
import { changeNode, join, leave, removeNode } from "./cluster_commands.ts";
import { endTrouble } from "./faults.ts";
import type { LatestData } from "./latest_data.ts";
import { fits } from "./said.ts";
import { update } from "./service_commands.ts";
import { withConstraints, withContainer, withMounts } from "./specs.ts";
import { move, reset, restore, setRepository, useCopy } from "./volume_commands.ts";
import type { World } from "./world.ts";

/** Brings all machines back into the cluster, and removes the nodes that they were before. */
export async function repairMachines(world: World): Promise<void> {
  const { managers, machines } = world;
  if (!managers.leader) await managers.elect(false);
  for (const machine of machines) {
    machine.hasSlowStops = false;
    for (const trouble of [...machine.troubles]) endTrouble(machine, trouble);
    for (const path of [...machine.disk.unmounted.keys()]) machine.disk.mount(path);
    if (managers.truth.get("node", machine.node?.id ?? "")) continue;
    await leave(world, machine);
    await join(world, machine);
  }
  for (const { ID } of world.all("node")) {
    const node = managers.truth.get("node", ID);
    if (!node) continue;
    if (!machines.some((machine) => machine.node!.id === ID)) await removeNode(world, ID, true);
    else if (node.Spec.Availability !== "active") {
      await changeNode(world, node, { Availability: "active" });
    }
  }
}

/** Gives each service a working image, ends its scaling by load, and lifts its constraints. */
export async function repairServices(world: World): Promise<void> {
  await setRepository(world);
  for (const { ID } of world.all("service")) {
    const service = world.managers.truth.get("service", ID)!;
    const labels = Object.entries(service.Spec.Labels ?? {})
      .filter(([key]) => !/^fleet\.(replicas|target)\./.test(key));
    const spec = { ...service.Spec, Labels: Object.fromEntries(labels) };
    await update(world, service, withConstraints(withContainer(spec, { Image: "good:9" }), []));
  }
}

async function failOver(world: World, app: string): Promise<void> {
  const failover = appFailover(world.managers.truth, app);
  if (failover.kind !== "possible") return;
  for (const { set } of failover.sets) await useCopy(world, set.names[0]!);
}

/** Runs the first command in the message of a waiting task. */
export async function followAdvice(world: World, task: Task, latest: LatestData): Promise<void> {
  const service = world.managers.truth.get("service", task.ServiceID!)!;
  const [, stuck] = /, (\S+) on \S+\), and neither can move/.exec(task.Status.Err ?? "") ?? [];
  if (stuck !== undefined) {
    const mounts = service.Spec.TaskTemplate!.ContainerSpec!.Mounts!;
    const rest = mounts.filter(({ Source }) => Source !== stuck);
    return void await update(world, service, withMounts(service.Spec, rest));
  }
  const [command] = /fleet (volume|service|stack(?= failover)) [^;]*/.exec(task.Status.Err ?? "") ??
    [];
  if (command === undefined) return;
  world.trace(`${slotName(task)}: ${task.Status.Err}`);
  const [, , verb, ...words] = command.replaceAll("'", "").split(" ");
  const idOf = (name: string | undefined) =>
    world.pick(
      world.all("node").filter(({ Description, Spec: spec }) =>
        name === "NODE" ? fits(service.Spec, { name, spec }) : Description?.Hostname === name
      ),
    ).ID;
  if (verb === "use-copy") await useCopy(world, words[0]!);
  else if (verb === "failover") await failOver(world, words[0]!);
  else if (verb === "restore") {
    const where = words[0] === "--node" ? { nodeId: idOf(words[1]) } : {};
    await restore(world, { names: [words.at(-1)!], ...where });
  } else if (verb === "reset") {
    for (const name of words) {
      const machine = latest.machineWith(slotName(task), name);
      // Such advice says that the task gets what the machine has.
      const isKept =
        /start with (that other data|the files that are there)/.test(task.Status.Err!) ||
        (world.restores.length > 0 && task.Status.Err!.includes("start with the data"));
      if (machine && !isKept) {
        world.fail(`rule 4: "${command}" gives up the data that ${machine} has`);
      }
      await reset(world, name);
    }
  } else if (verb === "move") {
    const from = words[0] === "--from" ? { from: idOf(words[1]) } : {};
    await move(world, { name: words.at(-2)!, to: idOf(words.at(-1)), ...from });
  } else if (verb === "update" && words[0] === "--label-add") {
    const [key = "", value = ""] = words[1]!.split("=");
    await update(world, service, {
      ...service.Spec,
      Labels: { ...service.Spec.Labels, [key]: value },
    });
  } else world.fail(`the simulated person does not know the command "${command}"`);
}
