import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { withSafeIntegers } from "@/src/model/services/long_numbers.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type {
  ApiConfig,
  ApiNetwork,
  ApiNode,
  ApiSecret,
  ApiService,
} from "@/src/client/api_types.ts";
import { stoppedSpec } from "@/src/model/services/stopped.ts";
import { isOwnLabel } from "@/src/model/labels/own_labels.ts";

/** A snapshot of the objects in an import's source cluster or target cluster. */
export interface ClusterPicture {
  readonly networks: readonly ApiNetwork[];
  readonly secrets: readonly ApiSecret[];
  readonly configs: readonly ApiConfig[];
  readonly services: readonly ApiService[];
  readonly nodes: readonly ApiNode[];
}

export interface ImportOptions {
  /** Names of secrets whose data was supplied. */
  readonly secretData: ReadonlySet<string>;
  /** Create replicated services with no replicas; `fleet restart` starts them. */
  readonly stopped: boolean;
  /** Keep the subnets that the networks have in the source cluster. */
  readonly keepSubnets: boolean;
}

export interface NodeChange {
  readonly id: string;
  readonly hostname: string;
  readonly labels: Readonly<Record<string, string>>;
}

/** The objects that an import creates, and those it cannot create. */
export interface ImportPlan {
  readonly networks: readonly Readonly<Record<string, unknown>>[];
  readonly secrets: readonly ApiSecret[];
  readonly configs: readonly ApiConfig[];
  /**
   * Service specs. They refer to networks by name. Their references to secrets and configs still
   * use the ids from the source cluster.
   */
  readonly services: readonly ServiceSpec[];
  readonly nodes: readonly NodeChange[];
  /**
   * Secrets that the user must create by hand, each with the services that need it. A Swarm does
   * not reveal secret data.
   */
  readonly missingSecrets: ReadonlyMap<string, readonly string[]>;
  /** Objects that cannot be imported, with the reason. */
  readonly leftOut: readonly string[];
  /** Kind and name of each object that already exists in the target cluster. */
  readonly present: readonly string[];
}

/** Networks that exist in every Swarm. */
const OWN_NETWORKS = new Set(["ingress", "docker_gwbridge"]);
/**
 * The driver option that holds an overlay network's VNI. The target cluster assigns its own VNI.
 */
const VNI_OPTION = "com.docker.network.driver.overlay.vxlanid_list";

/**
 * Plans the import of every object that exists in the source cluster (`from`) but not in the target
 * cluster (`to`). Running an interrupted import again therefore resumes it.
 */
export function planImport(
  from: ClusterPicture,
  to: ClusterPicture,
  options: ImportOptions,
): ImportPlan {
  const present: string[] = [];
  const leftOut: string[] = [];
  const fresh = <T>(
    kind: string,
    objects: readonly T[],
    there: readonly T[],
    name: (o: T) => string,
  ) => {
    const names = new Set(there.map(name));
    const missing = objects.filter((object) => {
      if (!names.has(name(object))) return true;
      present.push(`${kind} ${name(object)}`);
      return false;
    });
    return missing.sort((a, b) => name(a) < name(b) ? -1 : 1);
  };
  const networks = fresh(
    "network",
    from.networks.filter((network) => isClusters(network)),
    to.networks,
    ({ Name }) => Name,
  ).flatMap((network) => {
    if (network.ConfigFrom?.Network || (network.Driver ?? "overlay") !== "overlay") {
      leftOut.push(
        `network ${network.Name}, because driver ${network.Driver} must be set up on each node`,
      );
      return [];
    }
    return [networkRequest(network, options.keepSubnets)];
  });
  const named = (object: { readonly Spec: { readonly Name?: string } }) => object.Spec.Name ?? "";
  const newSecrets = fresh("secret", from.secrets, to.secrets, named);
  const secrets = newSecrets.filter((secret) =>
    secret.Spec.Driver !== undefined || options.secretData.has(named(secret))
  );
  const missing = new Set(newSecrets.filter((each) => !secrets.includes(each)).map(named));
  const waiting = new Map<string, string[]>([...missing].map((name) => [name, []]));
  const services: ServiceSpec[] = [];
  for (const { Spec } of fresh("service", from.services, to.services, named)) {
    const why = unsupported(Spec);
    if (why !== undefined) {
      leftOut.push(`service ${Spec.Name}, because ${why}`);
      continue;
    }
    const needs = (Spec.TaskTemplate?.ContainerSpec?.Secrets ?? [])
      .map((use) => use.SecretName ?? "").filter((name) => missing.has(name));
    for (const name of needs) waiting.get(name)?.push(Spec.Name ?? "");
    if (needs.length > 0) continue;
    const { json, warnings } = withSafeIntegers(JSON.stringify(Spec));
    leftOut.push(...warnings.map((warning) => `a value of service ${Spec.Name}; ${warning}`));
    services.push(serviceSpec(JSON.parse(json) as ServiceSpec, from, options.stopped));
  }
  return {
    networks,
    secrets,
    configs: fresh("config", from.configs, to.configs, named),
    services,
    nodes: nodeChanges(from.nodes, to.nodes, leftOut),
    missingSecrets: waiting,
    leftOut,
    present,
  };
}

function isClusters(network: ApiNetwork): boolean {
  return network.Scope === "swarm" && !network.Ingress && !OWN_NETWORKS.has(network.Name);
}

function networkRequest(network: ApiNetwork, keepSubnet: boolean): Record<string, unknown> {
  const { [VNI_OPTION]: _, ...options } = network.Options ?? {};
  const subnets = (network.IPAM?.Config ?? []).flatMap(({ Subnet }) => Subnet ? [{ Subnet }] : []);
  return {
    Name: network.Name,
    Driver: "overlay",
    Internal: network.Internal ?? false,
    Attachable: network.Attachable ?? false,
    ...(network.EnableIPv6 ? { EnableIPv6: true } : {}),
    Options: options,
    Labels: network.Labels ?? {},
    ...(keepSubnet && subnets.length > 0 ? { IPAM: { Driver: "default", Config: subnets } } : {}),
  };
}

function unsupported(spec: ServiceSpec): string | undefined {
  const runtime = spec.TaskTemplate?.Runtime;
  if (runtime !== undefined && runtime !== "" && runtime !== "container") {
    return `it installs a ${runtime} on the engines; install it on each node`;
  }
  if (spec.TaskTemplate?.ContainerSpec?.Mounts?.some(({ Type }) => Type === "cluster")) {
    return "it mounts a cluster volume (CSI)";
  }
  return undefined;
}

/**
 * Replaces the network ids in a spec with names. The ids of secrets and configs are replaced later,
 * after the importer has created those objects in the target cluster.
 */
function serviceSpec(spec: ServiceSpec, from: ClusterPicture, stopped: boolean): ServiceSpec {
  const names = new Map(from.networks.map(({ Id, Name }) => [Id, Name]));
  const task = spec.TaskTemplate ?? {};
  const networks = (task.Networks ?? spec.Networks ?? []).map((use) => ({
    ...use,
    Target: names.get(use.Target ?? "") ?? use.Target ?? "",
  }));
  const { Networks: _, ...rest } = spec;
  const next: ServiceSpec = { ...rest, TaskTemplate: { ...task, Networks: networks } };
  return stopped && next.Mode?.Replicated ? stoppedSpec(next) ?? next : next;
}

/**
 * Copies each source node's labels to the target node with the same host name. Existing labels on
 * the target node are kept.
 */
function nodeChanges(
  from: readonly ApiNode[],
  to: readonly ApiNode[],
  leftOut: string[],
): NodeChange[] {
  const out: NodeChange[] = [];
  for (const node of from) {
    // Leave out fleet's own labels: they describe the source cluster, for example how ssh reaches a
    // node.
    const labels = Object.fromEntries(
      Object.entries(node.Spec.Labels ?? {}).filter(([key]) => !isOwnLabel(key)),
    );
    if (Object.keys(labels).length === 0) continue;
    const hostname = node.Description?.Hostname ?? "";
    const twins = to.filter(({ Description }) => Description?.Hostname === hostname);
    if (twins.length !== 1) {
      const text = Object.entries(labels).map(([key, value]) => `${key}=${value}`).join(",");
      const why = twins.length === 0
        ? "no such node has joined yet"
        : "several nodes have that name";
      leftOut.push(`labels ${text} of node ${hostname}, because ${why}`);
      continue;
    }
    const [twin] = twins;
    const wanted = Object.entries(labels).filter(([key]) => twin!.Spec.Labels?.[key] === undefined);
    if (wanted.length > 0) out.push({ id: twin!.ID, hostname, labels: Object.fromEntries(wanted) });
  }
  return out.sort((a, b) => a.hostname < b.hostname ? -1 : 1);
}

export function importLines(plan: ImportPlan): string[] {
  const stacks = new Map<string, number>();
  for (const { Labels } of plan.services) {
    const stack = Labels?.[STACK_LABEL];
    if (stack !== undefined) stacks.set(stack, (stacks.get(stack) ?? 0) + 1);
  }
  const counted = (count: number) => count === 1 ? "1 service" : `${count} services`;
  return [
    ...plan.networks.map(({ Name }) => `create network ${Name}`),
    ...plan.secrets.map(({ Spec }) => `create secret ${Spec.Name}`),
    ...plan.configs.map(({ Spec }) => `create config ${Spec.Name}`),
    ...plan.services.map(({ Name }) => `create service ${Name}`),
    ...[...stacks].map(([stack, count]) => `stack ${stack}: ${counted(count)} of the above`),
    ...plan.nodes.map(({ hostname, labels }) =>
      `label node ${hostname}: ${Object.entries(labels).map((pair) => pair.join("=")).join(",")}`
    ),
    ...plan.present.map((what) => `${what} already exists`),
    ...[...plan.missingSecrets].map(([name, services]) => {
      const wait = services.length === 0 ? "nothing uses it" : `needed by ${services.join(", ")}`;
      return `create secret ${name} by hand, because a Swarm does not reveal its data: ${wait}`;
    }),
    ...plan.leftOut.map((what) => `left out: ${what}`),
  ];
}
