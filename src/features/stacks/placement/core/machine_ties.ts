/**
 * Ties the services that use their machine, such as its network, a device or Docker's socket, to
 * the project's node, as under Docker Compose. Warns where it cannot.
 */
import { isOnHostNetwork } from "@/src/model/domains/service_domains.ts";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import {
  isDockerSocket,
  MACHINE_LABEL,
  SAME_EVERYWHERE,
  socketView,
} from "@/src/model/containers/bind_settings.ts";
import { followsCompose } from "@/src/model/stacks/compose_labels.ts";
import { matches, parseConstraints } from "@/src/model/services/constraint.ts";
import { settingsOf } from "@/src/model/containers/container_settings.ts";
import { devicesOf } from "@/src/model/access/host_access.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { ownLabel } from "@/src/model/labels/own_labels.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { hostSharing, ownerNames } from "@/src/model/services/sharing.ts";
import { cleanPath, isDataName, writtenSources } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { VOLUMES_LABEL } from "@/src/model/data/volume.ts";
import { servicesOf } from "../../records/core/stack_services.ts";
import { isSpread, nodeOfProject } from "@/src/model/stacks/project_home.ts";

/** The machine's address on the engine's default bridge. */
const GATEWAY = /\bhost-gateway |(?<![\d.])172\.17\.0\.1(?!\d)/;

interface Options {
  /** The id of the node that has the project's folder, if one has. */
  readonly hereId: string | undefined;
  /** Whether a node can run the whole project. */
  readonly isAble: (node: Node) => boolean;
}

interface Project extends Options {
  readonly stack: string;
  /** The specs of the project's services in this deployment. */
  readonly specs: readonly ServiceSpec[];
  /** The node on which the project's services run now. */
  readonly runningOn: Node | undefined;
}

/** Gives each service that uses its machine the label with its node. Returns warnings too. */
export function withMachines(
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
  options: Options,
): { services: ServiceSpec[]; notes: string[] } {
  const runningOn = servicesOf(view, stack).length > 0 ? nodeOfProject(view, stack) : undefined;
  const project = { ...options, stack, specs, runningOn };
  const services: ServiceSpec[] = [];
  const notes: string[] = [];
  for (const spec of specs) {
    const use = mayBeTied(spec) ? machineUse(view, spec) : undefined;
    const tie = use ? tieOf(view, spec, project) : NO_TIE;
    // A person who has written constraints has chosen the node already.
    if (tie.doubt && constraintsOf(spec).length === 0) {
      const way = "choose its node with a constraint such as node.hostname==NAME";
      notes.push(`service ${spec.Name} uses ${use}, but ${tie.doubt}: ${way}`);
    }
    services.push(tie.kind === "tied" ? tiedTo(tie.node, spec) : spec);
  }
  return { services, notes };
}

/**
 * False under Swarm's rules, and if the file spreads the service over the nodes or lets it start on
 * any node without its data.
 */
function mayBeTied(spec: ServiceSpec): boolean {
  const isFree = isSpread(spec) || ownLabel(spec.Labels, VOLUMES_LABEL) === "anywhere";
  return followsCompose(spec.Labels) && !isFree;
}

const tiedTo = (node: Node, spec: ServiceSpec): ServiceSpec => (
  { ...spec, Labels: { ...spec.Labels, [MACHINE_LABEL]: nodeName(node) } }
);

/** `doubt` is the reason to warn that the service may run on another machine than the person means. */
type Tie =
  | { readonly kind: "tied"; readonly node: Node; readonly doubt?: string }
  | { readonly kind: "free"; readonly doubt?: string };

const NO_TIE: Tie = { kind: "free" };

/**
 * Chooses the node for a service. It keeps the node that it is tied to, and otherwise gets the
 * project's node. It gets no tie if constraints exclude that node, or if it already runs elsewhere.
 */
function tieOf(view: View, spec: ServiceSpec, project: Project): Tie {
  const existing = view.byName("service", spec.Name!);
  const kept = tiedNode(view, existing);
  const node = kept ?? projectNode(view, project);
  if (!node) return { kind: "free", doubt: "may start on any node" };
  if (!isAllowedOn(node, spec, project.specs)) return NO_TIE;
  if (kept) return { kind: "tied", node };
  const other = existing && otherNodeInUse(view, existing, node);
  if (other) return { kind: "free", doubt: `runs on ${nodeName(other)}` };
  const { runningOn } = project;
  if (!runningOn || runningOn.ID === node.ID) return { kind: "tied", node };
  return { kind: "tied", node, doubt: `its project runs on ${nodeName(runningOn)}` };
}

/**
 * The node that counts as the project's machine: the node with the project's folder. Without one,
 * the first of these counts: the node that another service is tied to, the node of the stack's data
 * folders, the only manager, and the node on which the project runs now.
 */
function projectNode(view: View, { stack, hereId, isAble, runningOn }: Project): Node | undefined {
  return view.get("node", hereId ?? "") ??
    servicesOf(view, stack).map((service) => tiedNode(view, service)).find(Boolean) ??
    view.get("stack", stack)?.Data.map(({ Node }) => nodeNamed(view, Node)).find(Boolean) ??
    onlyManager(view, isAble) ??
    runningOn;
}

/** The cluster's only manager, unless only another node can run the project. */
function onlyManager(view: View, isAble: (node: Node) => boolean): Node | undefined {
  const nodes = [...view.all("node")];
  const managers = nodes.filter(({ Role }) => Role === "manager");
  if (managers.length !== 1) return undefined;
  const manager = managers[0]!;
  return isAble(manager) || !nodes.some(isAble) ? manager : undefined;
}

/** Names the first setting by which a service uses its machine, if it has one. */
function machineUse(view: View, spec: ServiceSpec): string | undefined {
  const container = spec.TaskTemplate?.ContainerSpec ?? {};
  const { Hosts = [], Env = [], Args = [] } = container;
  const gateway = GATEWAY.exec([...Hosts, ...Env, ...Args].join("\n"))?.[0].trim();
  if (gateway) return gateway;
  if (isOnHostNetwork(view, spec)) return "network_mode: host";
  if (settingsOf(container).uts) return "uts: host";
  return hostSharing(container)[0] ?? hostPaths(spec).find((path) => !SAME_EVERYWHERE.test(path));
}

/** The host's paths and devices that a service mounts. The rules on data cover its data folders. */
function hostPaths(spec: ServiceSpec): string[] {
  const container = spec.TaskTemplate?.ContainerSpec ?? {};
  // A Docker socket is the same on every node if a label makes it show the whole cluster.
  const binds = mountsOf(spec)
    .filter((mount) => (mount.Type ?? "bind") === "bind")
    .filter((mount) => !(isDockerSocket(mount) && socketView(container) === "cluster"))
    .map(({ Source = "" }) => cleanPath(Source))
    .filter((path) => !isDataName(path));
  return [...binds, ...devicesOf(container).map(({ host }) => host)];
}

const constraintsOf = ({ TaskTemplate }: ServiceSpec): ReturnType<typeof parseConstraints> =>
  parseConstraints(TaskTemplate?.Placement?.Constraints ?? []);

/**
 * Whether `user` joins the namespaces or volumes of `owner`, or mounts data that `owner` writes.
 */
function sharesFrom(user: ServiceSpec, owner: ServiceSpec): boolean {
  if (ownerNames(user.TaskTemplate).includes(owner.Name!)) return true;
  return mountsOf(user).some(({ Source = "" }) =>
    writtenSources(owner.TaskTemplate).includes(Source)
  );
}

/** Whether the constraints allow `node` for the service, and for those that share its node. */
function isAllowedOn(node: Node, spec: ServiceSpec, specs: readonly ServiceSpec[]): boolean {
  return specs
    .filter((other) => other === spec || sharesFrom(spec, other) || sharesFrom(other, spec))
    .flatMap(constraintsOf)
    .every((constraint) => matches(constraint, node));
}

/**
 * A node other than `target` on which the service runs or last ran, if the service uses its machine
 * or writes data. Its clients and its data may depend on that node by now.
 */
function otherNodeInUse(view: View, service: Service, target: Node): Node | undefined {
  const { ID, Spec } = service;
  const writesData = writtenSources(Spec.TaskTemplate).length > 0;
  if (!machineUse(view, Spec) && !writesData) return undefined;
  const newestFirst = [...view.tasksOfService(ID)].filter(({ NodeID }) => NodeID)
    .sort((a, b) => a.CreatedAt < b.CreatedAt ? 1 : -1);
  const live = newestFirst.filter(({ DesiredState }) => DesiredState === "running");
  const tasks = live.length > 0 ? live : newestFirst.slice(0, 1);
  return view.get("node", tasks.find(({ NodeID }) => NodeID !== target.ID)?.NodeID ?? "");
}

const nodeNamed = (view: View, name: string | undefined): Node | undefined =>
  name ? [...view.nodesNamed(name)][0] : undefined;

/** The node that a service's label ties it to. */
const tiedNode = (view: View, service: Service | undefined): Node | undefined =>
  nodeNamed(view, service?.Spec.Labels?.[MACHINE_LABEL]);
