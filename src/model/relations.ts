/**
 * Finds the objects that belong together, such as the tasks on a network, without reading a whole
 * table. The store files each object under its {@link indexKeys}.
 */
import { type Protection, protectionKeys } from "./domains/protection.ts";
import { MANAGER_KEY, mayManage } from "./nodes/managers.ts";
import { internetAddressesOf } from "./networks/internet_addresses.ts";
import type { Network } from "./networks/network.ts";
import type { Node } from "./nodes/node.ts";
import type { Objects, TableName } from "./objects.ts";
import { isMeshed, modeOf, type Service } from "./services/service.ts";
import type { Task } from "./tasks/task.ts";
import { commonMounts } from "./data/task_data.ts";
import type { View } from "./view.ts";
import { perObject } from "../base/per_object.ts";
import { projectOf } from "./stacks/project_home.ts";

// An index key is either an object's id, or a text that is made from the words below, such as
// `mounts db_data`. Such a text contains a space, so it never equals an id.
const MESHED = "is meshed";
const GLOBAL = "is global";
const INGRESS = "is ingress";
const BLOCKS = "blocks clients";
const MOUNTS = "mounts";
const PROJECT = "stays with";
const NONE: readonly string[] = [];
/** The lists of addresses in a node's description. Nodes on one LAN report the same values. */
const ADDRESS_LISTS = ["Subnets", "Resolvers", "Routes"] as const;

/** The keys by which `View.withKey` finds an object. */
export function indexKeys(table: TableName, object: Objects[TableName]): readonly string[] {
  if (table === "task") return networksOfTask(object as Task);
  if (table === "service") return serviceKeys(object as Service);
  if (table === "network") return networkKeys(object as Network);
  if (table === "node") return nodeKeys(object as Node);
  if (table === "protection") return protectionKeys(object as Protection);
  return NONE;
}

/** Cached, because a transaction asks for the keys of all its services at each look-up. */
const serviceKeys = perObject((service: Service): readonly string[] => {
  const keys = networksOfService(service);
  for (const { name } of commonMounts(service.Spec.TaskTemplate)) keys.push(`${MOUNTS} ${name}`);
  if (isMeshed(service)) keys.push(MESHED);
  if (modeOf(service.Spec).startsWith("global")) keys.push(GLOBAL);
  const project = service.OneOff ? undefined : projectOf(service.Spec);
  if (project !== undefined) keys.push(`${PROJECT} ${project}`);
  return keys;
});

function networkKeys({ Gateways = {}, Spec }: Network): string[] {
  return [...Object.keys(Gateways), ...(Spec.Ingress ? [INGRESS] : [])];
}

function nodeKeys(node: Node): string[] {
  const addresses = ADDRESS_LISTS.flatMap((list) =>
    (node.Description?.Overlay?.[list] ?? []).map((text) => `${list} ${text}`)
  );
  const keys = [...addresses];
  if (mayManage(node)) keys.push(MANAGER_KEY);
  if (internetAddressesOf(node).length > 0) keys.push(PUBLIC_KEY);
  return node.Description?.Overlay?.Blocked?.length ? [...keys, BLOCKS] : keys;
}

/** Each value that nodes report in this list, with one of the nodes that report it. */
export function reportedAddresses(
  view: View,
  list: typeof ADDRESS_LISTS[number],
): { readonly text: string; readonly node: Node }[] {
  return [...view.keysIn("node")].flatMap((key) => {
    if (!key.startsWith(`${list} `)) return [];
    const [node] = view.withKey("node", key);
    return node ? [{ text: key.slice(list.length + 1), node }] : [];
  });
}

/** Ids of the networks to which a task is attached. */
export function networksOfTask(task: Task | undefined): readonly string[] {
  return task?.NetworksAttachments?.map(({ NetworkID }) => NetworkID) ?? NONE;
}

/** Ids of the networks that a service names, or on which it has a virtual address. */
export function networksOfService({ Spec, Endpoint }: Service): string[] {
  const named = (Spec.TaskTemplate?.Networks ?? []).map(({ Target = "" }) => Target);
  const held = (Endpoint?.VirtualIPs ?? []).map(({ NetworkID = "" }) => NetworkID);
  return [...new Set([...named, ...held])];
}

/** Ids of the networks on which a node has an address, or a task in any state. */
export function networksTouching(view: View, nodeId: string): Set<string> {
  const ids = new Set([...view.tasksOfNode(nodeId)].flatMap(networksOfTask));
  for (const { ID } of networksWithGateway(view, nodeId)) ids.add(ID);
  return ids;
}

/** The networks on which a node has an address. */
export function networksWithGateway(view: View, nodeId: string): Iterable<Network> {
  return view.withKey("network", nodeId);
}

/** The routing mesh's network. A cluster has at most one. */
export function ingressNetwork(view: View): Network | undefined {
  const [network] = view.withKey("network", INGRESS);
  return network;
}

/** The tasks that are attached to a network, in any state. */
export function tasksOnNetwork(view: View, networkId: string): Iterable<Task> {
  return view.withKey("task", networkId);
}

/** The services whose {@link networksOfService} include the network. */
export function servicesOnNetwork(view: View, networkId: string): Iterable<Service> {
  return view.withKey("service", networkId);
}

/** The services whose tasks join the routing mesh's network. */
export function meshedServices(view: View): Iterable<Service> {
  return view.withKey("service", MESHED);
}

/** The nodes whose firewalls keep some clients from published ports. */
export function nodesThatBlock(view: View): Iterable<Node> {
  return view.withKey("node", BLOCKS);
}

/** The global services and global jobs. */
export function globalServices(view: View): Iterable<Service> {
  return view.withKey("service", GLOBAL);
}

/**
 * The services of a Compose project that must run together on one node, without its one-off
 * containers. Sorted by name.
 */
export function servicesOfProject(view: View, project: string): Service[] {
  return [...view.withKey("service", `${PROJECT} ${project}`)]
    .sort((a, b) => a.Spec.Name! < b.Spec.Name! ? -1 : 1);
}

/** The services that mount a volume or folder, unless a template gives its name. Sorted by id. */
export function servicesMounting(view: View, name: string): Service[] {
  return [...view.withKey("service", `${MOUNTS} ${name}`)].sort((a, b) => a.ID < b.ID ? -1 : 1);
}

const PUBLIC_KEY = "is public";

/** The nodes with an address on the internet. */
export const publicNodes = (view: View): Node[] => [...view.withKey("node", PUBLIC_KEY)];
