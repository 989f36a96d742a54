/** Gets the cluster's list of problems, with fresh probes, from a manager that has a leader. */
import { kindOf, messageOf, withCause } from "@/src/base/errors.ts";
import type { ApiNode } from "@/src/client/api_types.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { hostname } from "@/src/client/nodes.ts";
import { checkMachines } from "@/src/features/checkups/model/check_machines.ts";
import { withFreshChecks } from "@/src/features/checkups/model/checkup.ts";
import { uncheckedFirewall } from "@/src/features/checkups/model/kinds.ts";
import type { ListedStack } from "@/src/features/stacks/overview/listed_stack.model.ts";
import { lacksHealthCheck } from "@/src/features/stacks/records/model/finding.ts";
import type { ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import { survivorsText } from "@/src/features/stacks/status/words.model.ts";
import type { FirewallFindings } from "@/src/model/ports/guarded_port.ts";
import type { Check, ProblemList } from "@/src/model/problem.ts";
import type { VerbContext } from "../verb.ts";
import { type Finding, findingOf, note, ok, warning } from "./findings.ts";
import { proberOf } from "./prober.ts";

interface Cluster {
  readonly nodes: readonly ApiNode[];
  readonly selfId: string;
  readonly dataPort: number;
}

export async function clusterFindings(context: VerbContext, cluster: Cluster): Promise<Finding[]> {
  const list = await context.client.post<ProblemList>("/fleet/checkup").catch(
    (error) => {
      if (kindOf(error) !== "forbidden") throw error;
      return probeFromHere(context, cluster);
    },
  );
  return findingsOf(list);
}

/** For a limited account, which may test no machine. */
export async function ownFindings(client: ApiClient): Promise<Finding[]> {
  return findingsOf(await storedList(client));
}

function findingsOf({ Problems, Fine }: ProblemList): Finding[] {
  // Notices are printed as warnings, and must not come before the real ones.
  const notices = Problems.filter(({ Severity }) => Severity === "notice");
  const serious = Problems.filter(({ Severity }) => Severity !== "notice");
  return [...serious, ...notices, ...Fine].map(findingOf);
}

/** For a person who may not start a checkup. */
async function probeFromHere(
  context: VerbContext,
  { nodes, selfId, dataPort }: Cluster,
): Promise<ProblemList> {
  const machines = nodes.map((node) => ({
    id: node.ID,
    name: hostname(node),
    isReady: node.Status.State === "ready",
    addr: node.Status.Addr ?? "",
    managerAddr: node.ManagerStatus?.Addr,
  })).filter(({ id, isReady }) => isReady || id === selfId);
  // The leader cannot relay calls to a node without a session.
  const directId = machines.find(({ isReady }) => !isReady)?.id;
  const listed = await storedList(context.client);
  const checks = await checkMachines(proberOf(context, directId), machines, dataPort);
  return withFreshChecks(listed, [...checks, ...await firewallChecks(context.client)]);
}

const storedList = (client: ApiClient): Promise<ProblemList> => client.get("/fleet/problems");

/** The ports that the nodes' own firewall rules miss. */
async function firewallChecks(client: ApiClient): Promise<Check[]> {
  try {
    const { Problems, Unchecked } = await client.get<FirewallFindings>("/fleet/doctor/firewalls");
    return [...Problems, ...Unchecked.map(uncheckedFirewall)];
  } catch (error) {
    return [uncheckedFirewall({ Node: "cluster", Reason: messageOf(error) })];
  }
}

export const NO_LIST: ProblemList = { Problems: [], Fine: [] };
const VERDICTS_MS = 5_000;

/** The list with the verdicts on apps. Without it, as on a worker, the findings stand alone. */
export function appVerdicts(client: ApiClient): Promise<ProblemList> {
  const signal = AbortSignal.timeout(VERDICTS_MS);
  return client.get<ProblemList>("/fleet/problems", { signal }).catch(() => NO_LIST);
}

/** Says how many apps survive a machine, because the managers' line counts only managers. */
export async function appFindings(client: ApiClient): Promise<Finding[]> {
  try {
    const text = survivorsText(await client.get<ClusterStatus>("/fleet/status"));
    return text === undefined ? [] : [ok("cluster", text)];
  } catch (error) {
    return [warning("cluster", withCause("the apps are not checked", error), "fleet status")];
  }
}

/** A note names at most this many services. */
const MAX_NAMED = 8;

/** One note on all services of which the last deployments know only that they run. */
export async function healthCheckNotes(client: ApiClient): Promise<Finding[]> {
  // `appFindings` reports a manager that cannot list the apps.
  const stacks = await client.get<ListedStack[]>("/fleet/stacks").catch(() => []);
  const names = stacks.flatMap(({ Findings = [] }) => Findings.filter(lacksHealthCheck))
    .map(({ Service }) => Service);
  if (names.length === 0) return [];
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : "";
  const lack = names.length === 1
    ? "has no health check, so fleet knows only that it runs"
    : "have no health check, so fleet knows only that they run";
  return [note("cluster", `${names.slice(0, MAX_NAMED).join(", ")}${more} ${lack}`)];
}
