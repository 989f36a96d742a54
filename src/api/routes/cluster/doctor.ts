import type { Context } from "hono";
import { runPool } from "../../../base/worker_pool.ts";
import type { ProblemScope } from "../../../model/networks/network_problem.ts";
import { type Node, nodeName } from "../../../model/nodes/node.ts";
import { sourceOf } from "../../../model/ports/port_source.ts";
import { modeOf, replicasOf, type Service } from "../../../model/services/service.ts";
import { compareStates } from "../../../model/tasks/task_state.ts";
import type { View } from "../../../model/view.ts";
import type { Backend } from "../../backend.ts";
import { listProblems } from "../../../core/problems/list.ts";
import { reachablePorts } from "../../../core/problems/firewalls.ts";
import { askFirewalls } from "../../node_firewalls.ts";
import { publicProblems } from "../../../model/public_problems.ts";
import { readAnswer } from "../read.ts";
import { publicRoute, type Route, route } from "../route.ts";
import type { ProbePort } from "../parts.ts";
import { portAddresses } from "../../../model/ports/port_addresses.ts";
import { TUNNEL_DEVICE } from "../../../model/networks/tunnel.ts";
import { tunnelAddressOf } from "../../../model/networks/tunnel_plan.ts";
import { servedPorts } from "../../../model/ports/served_ports.ts";
import { takesTraffic } from "../../../model/tasks/task_restarts.ts";
import { hasLocalMesh, MESH_LABEL } from "../../../model/ports/node_mesh.ts";
import type { Person } from "../../../model/access/person.ts";
import { ownProblems } from "../../sight/own_problems.ts";
import { type ClosedPlace, closedPlace } from "../../../model/ports/public_ports.ts";
import { type CarriedBlock, carriedBlocks } from "../../../model/ports/guarding_nodes.ts";

/** Maximum number of concurrent connection attempts. */
const PARALLEL = 32;
/** Maximum number of node/port pairs to test. The response says how many were skipped. */
const MAX_CELLS = 5_000;
const REFUSED =
  "refused: the tasks do not listen at their port, or the node has not heard of them yet";

interface PublishedPort {
  readonly service: string;
  readonly serviceId: string;
  readonly protocol: string;
  readonly published: number;
  /** Set for a range. */
  readonly count: number | undefined;
  readonly nodeLocal: boolean;
  readonly addresses: readonly string[] | undefined;
  /** Nodes with running tasks of the service. */
  readonly servedBy: ReadonlySet<string>;
  /** Whether the service should have running tasks. */
  readonly wanted: boolean;
  /** The public nodes that keep the port from the internet, by id. */
  readonly closed: ReadonlyMap<string, ClosedPlace>;
  /** The firewalls of other nodes that hold for the port on this node. */
  readonly blocksOn: (node: Node) => readonly CarriedBlock[];
}

interface Cell {
  readonly node: Node;
  readonly port: PublishedPort;
}

/** The list of problems, and the test of every published port on every node from this manager. */
export const doctorRoutes: readonly Route[] = [
  publicRoute("GET /fleet/problems", "List the cluster's problems", {
    right: "see",
    sight: "route",
    dashboard: "read-only",
    project: publicProblems,
    serve: (c, { backend, person }) => problems(c, backend, person),
  }),
  route(
    "GET /fleet/doctor/firewalls",
    "Check the nodes' firewall rules against the published ports",
    {
      right: "see",
      async serve(c, parts) {
        const ports = (view: View) =>
          [...view.all("service")].flatMap((one) => reachablePorts(view, one));
        return c.json(await askFirewalls(parts, ports, c.req.raw.signal));
      },
    },
  ),
  route("GET /fleet/doctor/ingress", "Test the published ports of all nodes", {
    async serve(c, { backend, probe }) {
      const { value } = await backend.read(gather, c.req.raw.signal);
      const cells = value.nodes.flatMap((node) => value.ports.map((port) => ({ node, port })));
      const kept = cells.slice(0, MAX_CELLS);
      const results = await runPool(
        kept,
        { limit: PARALLEL },
        (cell) => look(cell, probe, c.req.raw.signal),
      );
      return c.json({
        Skipped: cells.length - kept.length,
        Nodes: value.nodes.map((node) => ({
          ID: node.ID,
          Name: nodeName(node),
          Addr: node.Status.Addr ?? "",
          Mesh: node.Description?.Overlay?.Mesh ?? "",
          Problems: node.Description?.Overlay?.Problems ?? [],
        })),
        Results: kept.map(({ node, port }, i) => ({
          NodeID: node.ID,
          Service: port.service,
          Protocol: port.protocol,
          PublishedPort: port.published,
          ...(port.count ? { Count: port.count } : {}),
          ...results[i]!,
        })),
      });
    },
  }),
];

async function problems(c: Context, backend: Backend, person: Person | undefined) {
  const { signal } = c.req.raw;
  const known = { ...await backend.managersHeard(signal), selfId: backend.localState().nodeId };
  const list = (stale: boolean) =>
    backend.read(
      (view, nowMs) =>
        ownProblems(view, person, (seen) => listProblems(seen, nowMs, { ...known, stale })),
      signal,
    );
  const { value, stale } = await list(false);
  if (!stale) return readAnswer(c, value, false);
  // The read may be the first sign that the quorum is lost.
  const isTold = value.Problems[0]?.Kind === "quorum-lost";
  return readAnswer(c, isTold ? value : (await list(true)).value, true);
}

function gather(
  view: View,
): { nodes: readonly Node[]; ports: readonly PublishedPort[] } {
  const nodes = [...view.all("node")].sort((a, b) => nodeName(a) < nodeName(b) ? -1 : 1);
  const ports: PublishedPort[] = [];
  for (const service of view.all("service")) {
    const serving = [...view.tasksOfService(service.ID)].filter((task) =>
      takesTraffic(task.Status) && compareStates(task.DesiredState, "shutdown") < 0
    );
    const places = nodes.flatMap((node) => closedPlace(view, service, node) ?? []);
    const closed = new Map(places.map((place) => [place.NodeID, place]));
    const addressesOf = portAddresses(service.Spec);
    for (const port of servedPorts(service)) {
      if ((port.PublishMode ?? "ingress") !== "ingress" || !port.PublishedPort) continue;
      const blocks = new Map(
        nodes.map((node) => [node.ID, carriedBlocks(view, service, port, node)]),
      );
      ports.push({
        service: service.Spec.Name ?? service.ID,
        serviceId: service.ID,
        protocol: port.Protocol ?? "tcp",
        published: port.PublishedPort,
        count: port.Count,
        nodeLocal: sourceOf(service.Spec, port.PublishedPort) === "node-local",
        addresses: addressesOf(port),
        servedBy: new Set(serving.map(({ NodeID = "" }) => NodeID)),
        wanted: isWanted(service),
        closed,
        blocksOn: (node) => blocks.get(node.ID) ?? [],
      });
    }
  }
  return { nodes, ports: ports.sort((a, b) => a.published - b.published) };
}

/**
 * Whether the service should always have running tasks. False for jobs, which end by themselves,
 * and for services with 0 replicas.
 */
function isWanted({ Spec }: Service): boolean {
  const mode = modeOf(Spec);
  return mode === "global" || (mode === "replicated" && replicasOf(Spec) > 0);
}

/**
 * The result of testing a port on a node. The values other than `open` mean:
 * - `failed`: the user must act.
 * - `idle`: nothing answers, as expected, because no task should serve the port on this node.
 * - `untried`: the port is not a single TCP port, so it cannot be tested. Its node reports no problem, or only a
 *   problem with IPv6.
 */
type Outcome = "open" | "failed" | "idle" | "untried";

interface Verdict {
  readonly State: Outcome;
  /** False if the user needs to fix something. */
  readonly OK: boolean;
  readonly Reason: string;
  /** Set if `Reason` says no more than `State` and the protocol do. */
  readonly Routine?: true;
}

function verdict(State: Outcome, Reason = ""): Verdict {
  return { State, OK: State !== "failed", Reason };
}

async function look(
  { node, port }: Cell,
  probe: ProbePort,
  signal: AbortSignal,
): Promise<Verdict> {
  const { published, protocol, service } = port;
  const address = node.Status.Addr ?? "";
  if (node.Status.State !== "ready") return verdict("failed", `the node is ${node.Status.State}`);
  const { ofPort, isIpv6Only, ofNode } = toldBy(node, port);
  if (port.servedBy.size === 0) {
    return port.wanted
      ? verdict("failed", `no task of ${service} runs`)
      : verdict("idle", `no task of ${service} should run`);
  }
  if (port.nodeLocal && !port.servedBy.has(node.ID)) {
    return verdict(
      "idle",
      `no task of ${service} runs on this node, and its source is node-local`,
    );
  }
  if (hasLocalMesh(node) && !port.servedBy.has(node.ID)) {
    return verdict(
      "idle",
      `no task of ${service} runs on this node, which has ${MESH_LABEL}=local`,
    );
  }
  const closed = port.addresses ? undefined : port.closed.get(node.ID);
  if (closed?.Addresses.includes(address)) return verdict("idle", closed.Note);
  const told = ofPort ?? ofNode;
  if (port.addresses && !port.addresses.includes(address)) {
    return told
      ? verdict("failed", told)
      : verdict("untried", `published only at ${port.addresses.join(", ")}`);
  }
  // Only TCP ports are probed, because a missing reply to a datagram does not prove that a port is
  // broken. For other protocols, rely on the problems that the node itself reports.
  // A server opens the ports of a range only when it needs them.
  if (protocol !== "tcp" || port.count) {
    if (told && !isIpv6Only) return verdict("failed", told);
    if (told) return verdict("untried", told);
    return {
      ...verdict("untried", `${port.count ? "range" : protocol}: no problem is known; not tried`),
      Routine: true,
    };
  }
  const inner = port.addresses ? undefined : tunnelAddressOf(node);
  const result = await probe(inner ?? address, published, signal);
  if (result === "open") {
    // This test uses IPv4, so a problem that only affects IPv6 does not make it fail.
    return ofPort === undefined || isIpv6Only ? verdict("open", ofPort) : verdict("failed", ofPort);
  }
  if (told) return verdict("failed", told);
  const [block] = port.blocksOn(node);
  if (block && !inner && result === "silent") {
    return verdict("untried", `no answer; the firewall of ${nodeName(block.guard)} holds here too`);
  }
  if (inner) {
    const firewall = `the node's firewall may block TCP ${published} from ${TUNNEL_DEVICE}`;
    const cause = result === "refused" ? `${REFUSED}, or ${firewall}` : `no answer: ${firewall}`;
    return verdict("failed", `${cause} (tried only through WireGuard, at ${inner})`);
  }
  if (result === "silent") {
    return verdict(
      "failed",
      `no answer from ${address}: is TCP ${published} blocked by a firewall on the way?`,
    );
  }
  if (result === "unreachable") return verdict("failed", `${address} cannot be reached from here`);
  return verdict("failed", REFUSED);
}

/**
 * Returns the problems that the node reports for a published port. `ofPort` is a problem with this
 * port alone. `ofNode` is a problem with the routing mesh's network or with the whole node, and so
 * affects every port.
 */
function toldBy(
  { Description }: Node,
  { published, protocol, service }: PublishedPort,
) {
  const { Problem, Problems = [], Scopes } = Description?.Overlay ?? {};
  // A problem without a scope can affect every port.
  const wholeNode: ProblemScope = { Kind: "node" };
  const problems = Problems.map((sentence, i) => ({
    sentence,
    ...Scopes?.[i] ?? wholeNode,
  }));
  const own = problems.find(({ Port, Service }) =>
    Port === `${published}/${protocol}` && Service === service
  );
  const of = (kind: "mesh" | "node") => problems.find(({ Kind }) => Kind === kind)?.sentence;
  return {
    ofPort: own?.sentence,
    isIpv6Only: own?.Kind === "ipv6",
    ofNode: of("mesh") ?? of("node") ?? Problem,
  };
}
