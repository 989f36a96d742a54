import type { Context, Hono } from "hono";
import { daysLeft } from "../../../core/pki/renewal_schedule.ts";
import { timeText } from "../../../model/meta.ts";
import { clusterOf } from "../../../model/view.ts";
import type { Backend } from "../../backend.ts";
import type { LocalNetworks } from "../../local_networks.ts";
import type { EngineFetch } from "../../engine_fetch.ts";
import { clusterWarnings, type Warnings } from "../../../core/projection/warnings.ts";
import type { EngineWords } from "../../engine_words.ts";
import { clusterInfoJson } from "../../../core/projection/cluster.ts";
import { managerCounts } from "../../../model/cluster/tolerance.ts";
import { readAnswer } from "../read.ts";
import { publicRoute, type Route, route } from "../route.ts";
import type { Person } from "../../../model/access/person.ts";
import type { Audience } from "../../../model/access/shown_values.ts";
import { audienceOf, clusterFor } from "../../sight/values.ts";

/** The `Swarm` header of `/_ping`; clients use it to show or hide the cluster's commands. */
function swarmHeader(backend: Backend): string {
  const { state, manager } = backend.localState();
  return state === "active" ? `active/${manager ? "manager" : "worker"}` : state;
}

export function systemRoutes(
  app: Hono,
  backend: Backend,
  engine: EngineFetch,
  words: EngineWords,
  person: Person | undefined,
): void {
  const warnings = clusterWarnings();
  app.on(["GET", "HEAD"], "/_ping", async (c) => {
    const response = await engine("/_ping", { method: c.req.method });
    words.note(response.headers);
    const headers = new Headers(response.headers);
    for (const name of ["connection", "transfer-encoding"]) headers.delete(name);
    headers.set("Swarm", swarmHeader(backend));
    return new Response(c.req.method === "HEAD" ? null : await response.arrayBuffer(), {
      status: response.status,
      headers,
    });
  });

  app.get("/info", async (c) => {
    const response = await engine(new URL(c.req.url).pathname, { method: "GET" });
    const info = await response.json() as Record<string, unknown>;
    if (!response.ok) return c.json(info, response.status as 500);
    const swarm = await swarmStanza(backend, warnings, audienceOf(c, person), c.req.raw.signal);
    return c.json(infoWithWarnings(info, swarm));
  });
}

export const infoRoutes: readonly Route[] = [
  route("GET /fleet/ping", "Check that the agent answers", {
    right: "see",
    sight: "none",
    serve: (c) => c.text("OK"),
  }),
  publicRoute("GET /fleet/info", "Describe this node and its cluster", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    project: publicInfo,
    serve: (c, { backend, networks, person }) => fleetInfo(c, backend, networks(), person),
  }),
];

/**
 * Adds the `Swarm` section to the engine's `info`. Also adds the cluster's warnings to the engine's
 * list of warnings, because that is the only list that Docker's client prints.
 */
export function infoWithWarnings(
  info: Readonly<Record<string, unknown>>,
  swarm: Readonly<Record<string, unknown>>,
): Record<string, unknown> {
  const own = swarm["Warnings"] as readonly string[] | undefined ?? [];
  if (own.length === 0) return { ...info, Swarm: swarm };
  const engines = Array.isArray(info["Warnings"]) ? info["Warnings"] : [];
  return {
    ...info,
    Warnings: [...engines, ...own.map((sentence) => `WARNING: ${sentence}`)],
    Swarm: swarm,
  };
}

async function swarmStanza(
  backend: Backend,
  warnings: Warnings,
  audience: Audience,
  signal: AbortSignal,
): Promise<Record<string, unknown>> {
  const local = backend.localState();
  const base = {
    NodeID: local.nodeId,
    NodeAddr: local.nodeAddr,
    LocalNodeState: local.state,
    ControlAvailable: local.manager,
    Error: local.error,
    RemoteManagers: local.remoteManagers.length > 0 ? local.remoteManagers : null,
  };
  if (!local.manager) return base;
  const { managers } = await backend.managersHeard(signal);
  const voters = managers.filter((manager) => manager.voter);
  const seen = voters.filter((manager) => manager.reachable).length;
  const { value } = await backend.read((view) => ({
    nodes: view.count("node"),
    cluster: clusterOf(view),
    warnings: warnings.sentences(view, voters.length, seen, Date.now()),
  }));
  return {
    ...base,
    Nodes: value.nodes,
    Managers: managers.length,
    ...(value.warnings.length > 0 ? { Warnings: value.warnings } : {}),
    ...(value.cluster ? { Cluster: clusterInfoJson(clusterFor(audience, value.cluster)) } : {}),
  };
}

function networksJson({ mesh, networks, drift, audits, problems }: LocalNetworks) {
  return {
    Mesh: mesh ?? "",
    Networks: networks,
    Drift: drift,
    Audits: audits,
    Problems: problems,
  };
}

/** `GET /fleet/info`: facts that Docker's API has no fields for. */
async function fleetInfo(
  c: Context,
  backend: Backend,
  networks: LocalNetworks | undefined,
  person: Person | undefined,
) {
  const local = backend.localState();
  const build = {
    Version: backend.build.version,
    Commit: backend.build.commit,
    BuildKind: backend.build.buildKind,
    DenoVersion: backend.build.denoVersion,
  };
  const base = {
    ...build,
    LocalNodeState: local.state,
    NodeID: local.nodeId,
    NodeAddr: local.nodeAddr,
    ControlAvailable: local.manager,
    ...(person?.hideOthers ? { OnlyStacks: person.stacks ?? [] } : {}),
    ...(networks && local.state === "active" && !person?.hideOthers
      ? { Networks: networksJson(networks) }
      : {}),
    ...(local.certificateNotAfterMs === undefined ? {} : {
      CertificateExpiry: timeText(local.certificateNotAfterMs),
      CertificateDaysLeft: daysLeft(local.certificateNotAfterMs, Date.now()),
    }),
  };
  if (!local.manager) return readAnswer(c, base, false);
  const { managers, leaderId } = await backend.managersHeard(c.req.raw.signal);
  const { value: nodes, stale } = await backend.read((view) => view.count("node"));
  const cluster = { LeaderID: leaderId, Nodes: nodes, ...managerCounts({ managers, stale }) };
  return readAnswer(c, { ...base, ...cluster }, stale);
}

/** The public answer of `GET /fleet/info`. Only a manager has the optional fields. */
interface PublicInfo {
  readonly Version: string;
  readonly LocalNodeState: string;
  readonly NodeID: string;
  readonly ControlAvailable: boolean;
  readonly LeaderID?: string | undefined;
  readonly Nodes?: number | undefined;
  readonly Managers?: number | undefined;
  readonly Voters?: number | undefined;
  readonly ManagersReachable?: number | undefined;
  readonly Tolerance?: string | undefined;
}

function publicInfo(info: PublicInfo): PublicInfo {
  const { Version, LocalNodeState, NodeID, ControlAvailable } = info;
  const { LeaderID, Nodes, Managers, Voters, ManagersReachable, Tolerance } = info;
  return {
    Version,
    LocalNodeState,
    NodeID,
    ControlAvailable,
    LeaderID,
    Nodes,
    Managers,
    Voters,
    ManagersReachable,
    Tolerance,
  };
}
