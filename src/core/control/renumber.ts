/** Checks and stores the request for another subnet. The leader's loops do the rest. */
import { inRange } from "../../base/address_range.ts";
import { cidrText, parseCidr } from "../../base/cidr.ts";
import { bad, FleetError, withCause } from "../../base/errors.ts";
import { optionsOf } from "../../model/networks/endpoint_options.ts";
import { routeInTheWay } from "../../model/networks/hidden_routes.ts";
import { timeText } from "../../model/meta.ts";
import {
  type IPAMConfig,
  isOverlay,
  type Network,
  type NetworkSpec,
  OPTION,
  subnetOf,
  withoutLength,
} from "../../model/networks/network.ts";
import { nodeName } from "../../model/nodes/node.ts";
import { meshedServices, servicesOnNetwork, tasksOnNetwork } from "../../model/relations.ts";
import type { Renumbering } from "../../model/networks/renumbering.ts";
import { isJobMode, modeOf, type Service } from "../../model/services/service.ts";
import { type Task, taskName } from "../../model/tasks/task.ts";
import { runsAtMostOnce } from "../../model/tasks/task_endings.ts";
import { canYield, withoutKeptSubnet } from "../../model/networks/kept_subnets.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import type { View } from "../../model/view.ts";
import { AddressPool } from "../allocator/address_pool.ts";
import { chooseSubnets } from "../allocator/ipv6_subnets.ts";
import { chooseVni, hiddenBy, usualLength } from "../allocator/subnets.ts";
import { idlePlaces } from "./container_places.ts";
import type { ControlContext } from "./context.ts";
import { find } from "./lookup.ts";
import type { ControlArgs } from "./methods.ts";
import { outsideSubnets } from "./network_settings.ts";
import { isGoing, remember } from "./network_removal.ts";
import { isUp } from "../../model/tasks/task_restarts.ts";

/** A chosen subnet has room for this many times the addresses that the network needs now. */
const GROWTH = 4;
/** The most stopped containers that the warning names. */
const MAX_NAMED = 5;

/** @throws FleetError invalid, conflict, unavailable */
export function renumberNetwork(
  { tx, nowMs }: Pick<ControlContext, "tx" | "nowMs">,
  { id, subnet }: ControlArgs<"network.renumber">,
): Renumbering {
  const network = find(tx, "network", id);
  const { Name = id, Driver } = network.Spec;
  if (!isOverlay(network)) {
    bad(`network ${Name} has the driver ${Driver?.Name}: only overlay networks can be renumbered`);
  }
  const planned = network.Next?.Config[0]?.Subnet ?? subnetOf(network);
  if (subnet === planned) return { Subnet: planned, Running: {}, Warnings: [] };
  if (subnet === subnetOf(network)) {
    throw new FleetError("conflict", `network ${Name} is moving to ${planned}: wait for that`);
  }
  const tasks = [...tasksOnNetwork(tx, id)].filter((task) =>
    !isTerminal(task.Status.State) && !isGoing(tx, task) && !task.Spec.NetworkAttachmentSpec?.Idle
  );
  const { Spec, Config } = chooseAddresses(tx, network, tasks.length, subnet);
  const Subnet = Config[0].Subnet!;
  for (const task of tasks) {
    const obstacle = obstacleOf(tx, task);
    if (obstacle) {
      throw new FleetError("conflict", withCause(`network ${Name} stays as it is`, obstacle));
    }
  }
  const stopped = idlePlaces(tx, network).map((taskId) => tx.get("task", taskId)!);
  for (const { ID } of stopped) tx.remove("task", ID);
  // A node that is off keeps the old VNI, so its containers never reach an address's new owner.
  const VNI = Driver?.Options?.[OPTION.vni] ? network.VNI! : chooseVni(tx, Spec);
  remember(tx, network);
  tx.update("network", { ...network, Spec, RenumberedAt: timeText(nowMs), Next: { Config, VNI } });
  const Warnings = [hiddenBy(tx, Name, Subnet) ?? [], stoppedWarning(stopped)].flat();
  return { Subnet, Running: runningByService(tx, tasks), Warnings };
}

function chooseAddresses(
  view: View,
  network: Network,
  tasks: number,
  given: string | undefined,
): { Spec: NetworkSpec; Config: [IPAMConfig, ...IPAMConfig[]] } {
  const { ID, Spec: { Name, Ingress } } = network;
  const services = [...Ingress ? meshedServices(view) : servicesOnNetwork(view, ID)];
  const uses = services.flatMap(({ Spec }) =>
    (Spec.TaskTemplate?.Networks ?? []).filter(({ Target }) => Target === ID)
      .map((use) => ({ service: Spec.Name, options: optionsOf(use) }))
  );
  const nodes = Ingress ? view.count("node") : Math.min(view.count("node"), tasks);
  const needed = services.length + tasks + nodes;
  const old = parseCidr(subnetOf(network))!;
  const roomy = 32 - Math.ceil(Math.log2(needed * GROWTH || 1));
  // Compose's /16 says nothing about the size that the network needs.
  const length = Math.min(
    canYield(network.Spec) ? 32 : old.length,
    usualLength(view, network.Spec),
    roomy,
  );
  // Fixed addresses stay valid only if the subnet grows around them.
  const grows = length < old.length && uses.some(({ options }) => options.ipv4_address);
  const around = cidrText(parseCidr(`${withoutLength(subnetOf(network))}/${length}`)!);
  const Spec = withSubnet(withoutKeptSubnet(network.Spec), given ?? (grows ? around : undefined));
  const Config = chooseSubnets(view, Spec, { networkId: ID, length });
  const Subnet = Config[0].Subnet!;
  const { capacity, length: chosen } = new AddressPool(Config[0]);
  if (chosen > old.length && capacity < needed) {
    bad(
      `network ${Name} needs ${needed} addresses, and ${Subnet} has ${capacity}: choose a larger subnet`,
    );
  }
  for (const { service, options } of uses) {
    if (!outsideSubnets({ ...network, IPAMOptions: { Config } }, options)) continue;
    bad(
      `network ${Name}: the fixed address of service ${service} does not fit ${Subnet}: give a --subnet that contains it, or deploy the service without the address first`,
    );
  }
  for (const node of view.all("node")) {
    const what = routeInTheWay(Subnet, node.Description?.Overlay ?? {});
    if (!what) continue;
    bad(
      `network ${Name}: ${Subnet} would cut node ${
        nodeName(node)
      } off from ${what}: give another --subnet`,
    );
  }
  return { Spec, Config };
}

/** Keeps the IPv6 subnet, and those of the gateway and the reserved addresses that still fit. */
function withSubnet(spec: NetworkSpec, Subnet: string | undefined): NetworkSpec {
  const all = spec.IPAMOptions?.Config ?? [];
  const six = all.filter((config) => config.Subnet?.includes(":"));
  const { Gateway = "", AuxiliaryAddresses = {} } = all.find((one) => !six.includes(one)) ?? {};
  const fits = (address: string): boolean => inRange(address, Subnet ?? "");
  const reserved = Object.entries(AuxiliaryAddresses).filter(([, address]) => fits(address));
  const four = Subnet === undefined ? [] : [{
    Subnet,
    ...(fits(Gateway) ? { Gateway } : {}),
    ...(reserved.length > 0 ? { AuxiliaryAddresses: Object.fromEntries(reserved) } : {}),
  }];
  return { ...spec, IPAMOptions: { ...spec.IPAMOptions, Config: [...four, ...six] } };
}

/** Why a task would not come back as it is, with the way out. */
function obstacleOf(view: View, task: Task): string | undefined {
  const node = view.get("node", task.NodeID ?? "");
  const where = node ? nodeName(node) : task.NodeID;
  const service = view.get("service", task.ServiceID ?? "");
  if (!service) {
    return `fleet cannot give container ${
      taskName(task)
    } on ${where} a new address; remove it, or take it off the network (docker network disconnect)`;
  }
  if (task.Status.State !== "running" && task.Status.State !== "starting") return undefined;
  const { Name } = service.Spec;
  if (runsAtMostOnce(service.Spec)) {
    return `service ${Name} has the restart condition none and would not start again; wait for its end, or stop it`;
  }
  if (node?.Spec.Availability === "pause") {
    return `node ${where} is paused and would not start ${Name} again; run fleet node update --availability active ${where}`;
  }
  return isBehind(service, task)
    ? `service ${Name} would start with the update that has failed; run fleet service rollback ${Name}`
    : undefined;
}

function isBehind({ UpdateStatus, SpecVersion }: Service, task: Task): boolean {
  return UpdateStatus?.State === "paused" && task.SpecVersion?.Index !== SpecVersion?.Index;
}

function stoppedWarning(stopped: readonly Task[]): string[] {
  if (stopped.length === 0) return [];
  const names = stopped.slice(0, MAX_NAMED).map(taskName).join(", ");
  const more = stopped.length > MAX_NAMED ? ` and ${stopped.length - MAX_NAMED} more` : "";
  return [`these stopped containers have lost the network, so create them again: ${names}${more}`];
}

function runningByService(view: View, tasks: readonly Task[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const { ServiceID = "", NodeID = "", Status } of tasks) {
    if (!isUp(Status) || view.get("node", NodeID)?.Status.State === "down") continue;
    if (isJobMode(modeOf(view.get("service", ServiceID)!.Spec))) continue;
    counts[ServiceID] = (counts[ServiceID] ?? 0) + 1;
  }
  return counts;
}
