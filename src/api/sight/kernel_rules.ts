/** What a limited account sees of the kernel's tables. */
import { perObject } from "../../base/per_object.ts";
import { defined, filterValues, mapValues } from "../../base/records.ts";
import { isPredefined } from "../../core/control/networks.ts";
import { HIDDEN } from "../../model/access/hidden_values.ts";
import { containerName } from "../../model/access/shared_names.ts";
import { ofStack, type Sight, type SightRules } from "../../model/access/sight.ts";
import type { Audit } from "../../model/cluster/audit.ts";
import type { Cluster } from "../../model/cluster/cluster.ts";
import { replicaStem } from "../../model/containers/replica_names.ts";
import { fileIds } from "../../model/files/file_versions.ts";
import type { Node, NodeDescription, OverlaySupport } from "../../model/nodes/node.ts";
import { type Objects, schemasOf, type TableName } from "../../model/objects.ts";
import { networksOfService } from "../../model/relations.ts";
import type { Service } from "../../model/services/service.ts";
import { isRepoSecret } from "../../model/stacks/repo_names.ts";
import type { Task } from "../../model/tasks/task.ts";
import { isShared, sharedPatterns, stackOf } from "../../core/access/uses.ts";

type Usable = Objects["network" | "secret" | "config"];

const ownName = ({ Spec }: Usable): (string | undefined)[] => [Spec.Name];

export const KERNEL_RULES: SightRules = {
  cluster: { show: showCluster },
  node: {
    show: showNode,
    names: ({ Spec, Description }) => [Spec.Name, Description?.Hostname],
  },
  service: { show: ofStack(({ Spec }) => stackOf(Spec.Labels)), names: serviceNames },
  // A task without a service stands for a container outside fleet.
  task: { show: showTask, names: ({ ServiceID, Name }) => ServiceID ? [] : [Name] },
  network: {
    show: (network, sight) =>
      network.Spec.Ingress || isPredefined(network) ? network : showUsable(network, sight),
    names: ownName,
  },
  secret: {
    show: (secret, sight) =>
      isRepoSecret(secret.Spec.Name ?? "") ? undefined : showUsable(secret, sight),
    names: ownName,
  },
  config: { show: showUsable, names: ownName },
  audit: { show: (entry, sight) => isOwnEntry(entry, sight) ? entry : undefined },
};

function serviceNames({ Spec, Domains = [] }: Service): (string | undefined)[] {
  const mounts = Spec.TaskTemplate?.ContainerSpec?.Mounts ?? [];
  return [
    Spec.Name,
    stackOf(Spec.Labels),
    containerName(Spec),
    replicaStem(Spec),
    ...mounts.map(({ Source }) => Source),
    ...Domains.map(({ Host }) => Host),
  ];
}

/** A task goes with its service, also into another stack. */
function showTask(task: Task, sight: Sight): Task | undefined {
  const service = sight.whole.get("service", task.ServiceID ?? "");
  const labels = service ? service.Spec.Labels : task.ServiceAnnotations?.Labels;
  return task.ServiceID && sight.owns(stackOf(labels)) ? task : undefined;
}

const usedIds = perObject(({ visible }: Sight): Set<string> => {
  const ids = [...visible.all("service")].flatMap((service) => {
    const container = service.Spec.TaskTemplate?.ContainerSpec;
    return [
      ...networksOfService(service),
      ...fileIds(container, "secret"),
      ...fileIds(container, "config"),
    ];
  });
  return new Set(ids);
});

/** Shows the person's own objects, and without their labels those that others share with them. */
function showUsable<O extends Usable>(object: O, sight: Sight): O | undefined {
  const { Labels } = object.Spec;
  if (sight.owns(stackOf(Labels))) return object;
  const isGiven = usedIds(sight).has(object.ID) || isSharedByLabel(object, sight);
  return isGiven ? { ...object, Spec: { ...object.Spec, Labels: {} } } : undefined;
}

/** The stack may not exist yet, so the label's patterns are compared with those of the account. */
function isSharedByLabel({ Spec }: Usable, { person, owns }: Sight): boolean {
  const { stacks = [] } = person;
  return sharedPatterns(Spec.Labels).some(owns) || stacks.some((one) => isShared(Spec.Labels, one));
}

/** The entries of a removed object are hidden, because nothing tells its stack any more. */
function isOwnEntry({ ObjectType, ObjectID = "", ObjectName }: Audit, sight: Sight): boolean {
  if (ObjectType === "stack" || ObjectType === "update") return sight.owns(ObjectName);
  // A job goes by the name of its stack or volume.
  if (ObjectType === "job") {
    return sight.owns(ObjectName) || isWhollyVisible(sight, "volume", ObjectID);
  }
  if (ObjectType === "user") return ObjectID === sight.person.id;
  const table = ObjectType === "terminal" ? "task" : ObjectType;
  const isOfMachines = ["cluster", "node", "audit"].includes(table);
  if (isOfMachines || !Object.hasOwn(schemasOf(sight.whole.features), table)) return false;
  // Of an object that the rules change, others own a part.
  return isWhollyVisible(sight, table as TableName, ObjectID);
}

/** Whether the person sees the object, and no part of it is hidden. */
export function isWhollyVisible({ visible, whole }: Sight, table: TableName, id: string): boolean {
  const shown = visible.get(table, id);
  const stored = whole.get(table, id);
  return !!shown && (shown === stored || JSON.stringify(shown) === JSON.stringify(stored));
}

function showCluster(cluster: Cluster, { visible }: Sight): Cluster {
  const { RemovedNetworks: _, BarredNames: __, Rebalances = [], ...rest } = cluster;
  const isVisible = (id: string | undefined) => !id || visible.get("service", id);
  return { ...rest, Rebalances: Rebalances.filter(({ ServiceID }) => isVisible(ServiceID)) };
}

function showNode(node: Node, sight: Sight): Node {
  const { Description } = node;
  return Description ? { ...node, Description: showDescription(Description, sight) } : node;
}

/** A node also reports about its apps and containers, so only the listed fields are shown. */
function showDescription(description: NodeDescription, sight: Sight): NodeDescription {
  const { Hostname, Platform, Resources, Engine, TLSInfo, Images, Equipment, Levels } = description;
  const { Overlay, Volumes, Faults } = description;
  const StoppedCopies = Volumes?.StoppedCopies?.filter(({ ServiceID }) =>
    sight.visible.get("service", ServiceID)
  );
  const engineFaults = filterValues(Faults ?? {}, (_, kind) => kind === "engine-stopped");
  return defined({
    Hostname,
    Platform,
    Resources,
    Engine,
    TLSInfo,
    Images,
    Equipment,
    Levels,
    Overlay: Overlay && showOverlay(Overlay, sight),
    Volumes: Volumes && defined({ ...Volumes, StoppedCopies }),
    Faults: mapValues(engineFaults, () => HIDDEN),
  });
}

function showOverlay(overlay: OverlaySupport, { visible }: Sight): OverlaySupport {
  const { Addr, PublicAddr, InternetAddrs, OwnAddrs, Mesh, Problem, ClosesApps } = overlay;
  const problems = (overlay.Scopes ?? [])
    .map((scope, i) => ({ scope, sentence: overlay.Problems?.[i] ?? "" }))
    .filter(({ scope }) => visible.byName("service", scope.Service ?? ""));
  return {
    ...defined({ Addr, PublicAddr, InternetAddrs, OwnAddrs, Mesh, Problem, ClosesApps }),
    Problems: problems.map(({ sentence }) => sentence),
    Scopes: problems.map(({ scope }) => scope),
  };
}
