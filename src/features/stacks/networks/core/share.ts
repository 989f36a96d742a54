/**
 * `fleet network share`: replaces the local networks of a name by one network of the cluster. One
 * transaction stores the whole goal: the network, the services' new specs, and a task for each
 * container outside fleet.
 */
import { inRange } from "@/src/base/address_range.ts";
import { intToIPv4, parseCidr } from "@/src/base/cidr.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { createNetwork } from "@/src/core/control/networks.ts";
import { updateService } from "@/src/core/control/services.ts";
import { withKeptSubnet } from "@/src/model/networks/kept_subnets.ts";
import { type Network, type NetworkSpec, OPTION, subnetOf } from "@/src/model/networks/network.ts";
import { isExternal } from "@/src/model/networks/node_networks.ts";
import { isSharedNetwork, SHARED_FROM_LABEL } from "@/src/model/networks/shared_networks.ts";
import { servicesOnNetwork } from "@/src/model/relations.ts";
import { isJobMode, modeOf, type Service } from "@/src/model/services/service.ts";
import { lastTasks } from "@/src/model/tasks/task_endings.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { ServiceSpec, TaskSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import type { FoundNetwork, ShareAnswer } from "../local_network.model.ts";
import { adoptContainers, checkFixedAddresses } from "./adopt_containers.ts";
import {
  checkLocalNetwork,
  checkServiceIsIdle,
  checkSubnetIsFree,
  nameOfNode,
  sharingWarnings,
} from "./share_checks.ts";
import { Transaction } from "@/src/core/store/transaction.ts";

export interface ShareRequest {
  readonly name: string;
  /** The local networks of that name, of all nodes. */
  readonly locals: readonly FoundNetwork[];
}

/** A repeated request changes nothing. @throws FleetError not-found, invalid, conflict, unavailable */
export function shareNetwork(context: ControlContext, request: ShareRequest): ShareAnswer {
  const { tx } = context;
  const { name } = request;
  // The busiest network comes first. It keeps its subnet, and its containers their addresses.
  const locals = request.locals.filter(({ NodeID }) => tx.get("node", NodeID))
    .sort((a, b) => memberCount(b) - memberCount(a) || (a.NodeID < b.NodeID ? -1 : 1));
  for (const local of locals) checkLocalNetwork(tx, name, local);
  const network = existingNetwork(tx, name, locals) ?? createShared(context, name, locals[0]);
  checkInternal(tx, network, locals);
  if (locals.length > 0) {
    const Local = locals.map(({ NodeID }) => ({ NodeID }));
    tx.update("network", { ...network, Sharing: { Local } });
  }
  for (const local of locals) {
    checkFixedAddresses(tx, network, local);
    adoptContainers(context, network, local);
  }
  const Services = replaceStandIns(context, network);
  return {
    Subnet: subnetOf(network),
    Nodes: locals.map(({ NodeID }) => nameOfNode(tx, NodeID)),
    Services,
    Containers: locals.flatMap(({ Containers }) => Containers.map(({ Name }) => Name)).sort(),
    Warnings: sharingWarnings(tx, tx.get("network", network.ID)!, locals),
  };
}

const memberCount = ({ Containers, TaskCount }: FoundNetwork): number =>
  Containers.length + TaskCount;

function existingNetwork(
  view: View,
  name: string,
  locals: readonly FoundNetwork[],
): Network | undefined {
  const network = view.byName("network", name);
  if (!network || isSharedNetwork(network.Spec) || locals.length === 0) return network;
  const node = nameOfNode(view, locals[0]!.NodeID);
  throw new FleetError(
    "conflict",
    `the cluster has another network ${name} than ${node}: remove one of the two`,
  );
}

/** Joining them would give containers a way out, or take it away. */
function checkInternal(view: View, { Spec }: Network, locals: readonly FoundNetwork[]): void {
  const odd = locals.find(({ Internal }) => Internal !== (Spec.Internal ?? false));
  if (!odd) return;
  const node = nameOfNode(view, odd.NodeID);
  throw new FleetError(
    "conflict",
    `only some of the networks ${Spec.Name} are internal: remove the one of ${node}`,
  );
}

function createShared(
  context: ControlContext,
  name: string,
  first: FoundNetwork | undefined,
): Network {
  if (!first) {
    const wayOut = `create it with docker network create ${name}`;
    throw new FleetError("not-found", `no node has a network ${name}: ${wayOut}`);
  }
  const { id } = createNetwork(context, { spec: sharedSpec(context.tx, name, first) });
  return context.tx.get("network", id)!;
}

function sharedSpec(view: View, Name: string, first: FoundNetwork): NetworkSpec {
  const four = first.Subnets.filter(({ Subnet = "" }) => parseCidr(Subnet));
  const six = first.Subnets.flatMap(({ Subnet }) => Subnet?.includes(":") ? { Subnet } : []);
  const { Subnet, Gateway = "", AuxiliaryAddresses } = four[0] ?? {};
  if (Subnet === undefined || four.length > 1) {
    throw new FleetError("invalid", `network ${Name} needs exactly one IPv4 subnet to be shared`);
  }
  checkSubnetIsFree(view, Name, Subnet);
  // An engine names no gateway if it has taken the subnet's first address.
  const gateway = inRange(Gateway, Subnet) ? Gateway : intToIPv4(parseCidr(Subnet)!.first + 1);
  const config = { Subnet, Gateway: gateway, ...(AuxiliaryAddresses && { AuxiliaryAddresses }) };
  const mtu = first.Options[OPTION.mtu];
  const Node = nameOfNode(view, first.NodeID);
  const spec: NetworkSpec = {
    Name,
    Labels: { [SHARED_FROM_LABEL]: Node },
    Driver: { Name: "overlay", ...(mtu && { Options: { [OPTION.mtu]: mtu } }) },
    Scope: "swarm",
    Attachable: true,
    ...(first.Internal && { Internal: true }),
    ...(six.length > 0 && { IPv6Enabled: true }),
    IPAMOptions: { Driver: "default", Config: [config, ...six] },
  };
  // Apps often trust the gateway's address, so it stays on its node.
  return withKeptSubnet(spec, { Subnet, Gateway: gateway, Node });
}

/** A stack reaches a local network through a "stand-in", a network of the driver `external`. */
export function standInsOf(view: View, name: string): Network[] {
  return [...view.all("network")]
    .filter(({ Spec }) => isExternal(Spec) && Spec.Driver?.Options?.["name"] === name);
}

/** Puts the services of all stand-ins on the shared network, and returns the names of those that get new containers. */
function replaceStandIns(context: ControlContext, network: Network): string[] {
  const { tx } = context;
  const name = network.Spec.Name!;
  const standIns = standInsOf(tx, name).map(({ ID }) => ID).sort();
  const taskOnShared = (spec: TaskSpec = {}): TaskSpec => {
    const Networks = spec.Networks
      ?.map((use) => standIns.includes(use.Target ?? "") ? { ...use, Target: network.ID } : use);
    return Networks ? { ...spec, Networks } : spec;
  };
  const onShared = (spec: ServiceSpec): ServiceSpec => ({
    ...spec,
    TaskTemplate: taskOnShared(spec.TaskTemplate),
  });
  const services = [...new Set(standIns.flatMap((id) => [...servicesOnNetwork(tx, id)]))]
    .sort((a, b) => a.Spec.Name! < b.Spec.Name! ? -1 : 1);
  for (const service of services) checkServiceIsIdle(tx, name, service);
  const running = services.filter((service) => !hasEnded(tx, service));
  for (const service of services) {
    const { ID, Version, Spec } = service;
    updateService(context, { id: ID, version: Version.Index, spec: onShared(Spec) });
    // A rollback must not lead to a stand-in, which is about to go.
    tx.update("service", { ...tx.get("service", ID)!, PreviousSpec: onShared(Spec) });
    if (!running.includes(service)) keepEnded(tx, service, taskOnShared);
  }
  for (const id of standIns) tx.remove("network", id);
  return running.map(({ Spec }) => Spec.Name!);
}

/** Whether the service has done its one run, as a migration or an import has. */
function hasEnded(view: View, { ID, Spec }: Service): boolean {
  const tasks = [...view.tasksOfService(ID)];
  if (tasks.some(({ Status }) => !isTerminal(Status.State))) return false;
  return isJobMode(modeOf(Spec)) || lastTasks(Spec, tasks).length > 0;
}

/** A new spec would repeat the run. So the ended tasks get that spec too, and a job keeps its run. */
function keepEnded(tx: Transaction, before: Service, onShared: (spec: TaskSpec) => TaskSpec): void {
  const { ID, JobStatus } = before;
  const { JobStatus: _, ...service } = tx.get("service", ID)!;
  tx.update("service", { ...service, ...(JobStatus && { JobStatus }) });
  for (const task of lastTasks(before.Spec, tx.tasksOfService(ID))) {
    tx.update("task", { ...task, Spec: onShared(task.Spec) });
  }
}

/** The answer of {@link shareNetwork}, without any change. */
export function rehearseSharing(view: View, request: ShareRequest, nowMs: number): ShareAnswer {
  let ids = 0;
  const context = { tx: new Transaction(view, nowMs), nowMs, newId: () => `planned${++ids}` };
  return shareNetwork(context as ControlContext, request);
}
