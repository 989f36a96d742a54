/** Decides what has happened to each app, from its services and from the list of problems. */
import { standbyState } from "@/src/core/data/standby/standby_state.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { isNodeLoss, nodesOf } from "@/src/core/problems/absent_nodes.ts";
import { hasOutage } from "@/src/model/app_words.ts";
import type { AppVerdict, NextStep } from "@/src/model/app_verdict.ts";
import { dataTitle } from "@/src/model/data/data_title.ts";
import { dataNames } from "@/src/model/data/task_data.ts";
import { proxyOf } from "@/src/model/domains/web_ports.ts";
import type { Problem } from "@/src/model/problem.ts";
import { isRunning } from "@/src/model/services/service_status.ts";
import type { View } from "@/src/model/view.ts";
import { appAddress } from "@/src/features/floating/model/app_address.ts";
import { currentDeployment } from "../../versions/model/stack_lookups.ts";
import { stateOfApp } from "./app_state.ts";
import { type App, listApps, serviceName } from "./apps.ts";
import { START_WITHOUT_LEADER } from "@/src/model/cluster/tolerance.ts";

/** The facts that the verdicts of all apps share. */
interface Evidence {
  readonly view: View;
  readonly nowMs: number;
  /** The nodes that do not answer, and are not marked as down. */
  readonly silentIds: ReadonlySet<string>;
  /** The errors and warnings, by their subjects. */
  readonly bySubject: ReadonlyMap<string, readonly Problem[]>;
  readonly isProxyDown: boolean;
}

/** One verdict for each app, sorted by name. */
export function judgeApps(
  view: View,
  problems: readonly Problem[],
  { nowMs, silentIds }: Pick<Evidence, "nowMs" | "silentIds">,
): AppVerdict[] {
  const serious = problems.filter(({ Severity }) => Severity !== "notice");
  const bySubject = Map.groupBy(serious, ({ Subject }) => Subject);
  const isProxyDown = !doesProxyServe(view, bySubject);
  const evidence = { view, nowMs, silentIds, bySubject, isProxyDown };
  return listApps(view).map((app) => verdictOf(evidence, app));
}

function doesProxyServe(view: View, bySubject: Evidence["bySubject"]): boolean {
  const proxy = proxyOf(view);
  if (!proxy || bySubject.get(serviceName(proxy))?.some(({ IsDown }) => IsDown)) return false;
  return [...view.tasksOfService(proxy.ID)].some((task) => isRunning(view, task));
}

function verdictOf(evidence: Evidence, app: App): AppVerdict {
  const { view } = evidence;
  const own = ownProblems(evidence, app);
  const isCutOff = evidence.isProxyDown && domainNames(app).length > 0;
  const state = stateOfApp(view, app, { ...evidence, problems: own, isCutOff });
  const causes = hasOutage(state) ? outerCauses(evidence, app, state.State, own) : [];
  const problems = [...causes, ...own];
  const Address = problems.length > 0 && appAddress(view, app.services);
  const Rollout = rolloutOf(app);
  const Next = problems[0] && nextStep(evidence, app, state.State, problems[0]);
  return {
    Name: app.name,
    Kind: app.kind,
    ...state,
    ...(Address && { Address }),
    ...(Rollout && { Rollout }),
    Problems: problems.map(({ Kind, Subject }) => ({ Kind, Subject })),
    ...(Next && { Next }),
  };
}

const domainNames = ({ services }: App): string[] =>
  services.flatMap(({ Domains = [] }) => Domains)
    .flatMap(({ Host, Path = "" }) => [Host, Host + Path]);

/** The problems of the app, its services, its data and its domains. The gravest comes first. */
function ownProblems({ bySubject }: Evidence, app: App): Problem[] {
  const data = [...app.data.map(({ volume }) => volume.ID), ...app.tasks.flatMap(dataNames)];
  const subjects = new Set([
    ...app.services.map(serviceName),
    ...app.kind === "stack" ? [`stack ${app.name}`] : [],
    ...data.map(dataTitle),
    ...domainNames(app).map((name) => `domain ${name}`),
  ]);
  return [...subjects].flatMap((subject) => bySubject.get(subject) ?? [])
    // A machine can have the name of a service.
    .filter(({ Page }) => !Page?.startsWith("#/node/"))
    .sort((a, b) => rankOf(a) - rankOf(b));
}

function rankOf(problem: Problem): number {
  // A service that waits for another one is down, and is not the cause.
  if (problem.Tasks || problem.IsDown) return problem.Kind === "node-wait" ? 1 : 0;
  if (problem.LacksData || ["domain-port", "port-address"].includes(problem.Kind)) return 2;
  return problem.Severity === "error" || problem.Failover ? 3 : 4;
}

/** The problems outside the app that explain its outage: of the managers, a machine or the proxy. */
function outerCauses(
  { view, bySubject, isProxyDown }: Evidence,
  app: App,
  state: AppVerdict["State"],
  own: readonly Problem[],
): Problem[] {
  const about = (subject: string) => bySubject.get(subject) ?? [];
  if (state === "unreachable") {
    const proxy = isProxyDown && proxyOf(view);
    return proxy ? [...about(serviceName(proxy))] : [];
  }
  // Without a leader, no task is replaced and no command can mend the app.
  const quorum = about("cluster").filter(({ Kind }) => Kind === "quorum-lost");
  if (quorum.length > 0) return quorum;
  if (state === "unknown") return nodesOf(view, app.tasks).flatMap(about).filter(isNodeLoss);
  const awaited = own.flatMap(({ Tasks, Nodes = [] }) => Tasks ? Nodes : []);
  return [...new Set(awaited)].flatMap(about)
    .filter((problem) => isNodeLoss(problem) || problem.Kind === "node-inactive");
}

function rolloutOf({ services }: App): AppVerdict["Rollout"] {
  const states = services.map(({ UpdateStatus }) => UpdateStatus?.State);
  if (states.includes("rollback_started")) return "rolling-back";
  return states.includes("updating") ? "updating" : undefined;
}

/** A step for the whole app is better than the problem's own, which is for one service or machine. */
function nextStep(
  evidence: Evidence,
  app: App,
  state: AppVerdict["State"],
  problem: Problem,
): NextStep | undefined {
  if (problem.Kind === "quorum-lost" && state !== "unknown") return START_WITHOUT_LEADER;
  if (app.kind !== "stack") return problem.Next;
  if (problem.Kind === "node-down") {
    return standbyStep(evidence, app, problem.Subject) ?? problem.Next;
  }
  if (problem.Kind !== "update-paused") return problem.Next;
  if (!isBrokenByDeployment(evidence.view, app, problem.Subject)) return problem.Next;
  const Command = `fleet stack rollback ${shellWord(app.name)}`;
  return { Aim: "To go back to the version before", Command };
}

/** A rollback of only this service would leave the app's file broken. */
function isBrokenByDeployment(view: View, app: App, service: string): boolean {
  const deployment = currentDeployment(view, app.name);
  if (deployment?.Result !== "failed") return false;
  return view.byName("service", service)?.UpdateStatus?.State === "paused" &&
    deployment.Services.some(({ Name, Changed }) => Changed && Name === service);
}

function standbyStep({ view, nowMs }: Evidence, app: App, lost: string): NextStep | undefined {
  const standby = standbyState(view, app.name, nowMs);
  if (standby.State !== "ready") return undefined;
  const name = shellWord(app.name);
  if (standby.Failover.Kind === "automatic") {
    const Aim = `It is about to start from its standby on ${standby.Node}. To watch that`;
    return { Aim, Command: `fleet status ${name}` };
  }
  const Aim = `If ${lost} stays off, start the app from its standby on ${standby.Node}`;
  return { Aim, Command: `fleet stack failover ${name}` };
}
