/** Decides what has happened to each app, from its services and from the list of problems. */
import { standbyState } from "@/src/core/data/standby/standby_state.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { isNodeLoss, nodesOf } from "@/src/core/problems/absent_nodes.ts";
import { hasOutage } from "@/src/model/app_words.ts";
import type { AppVerdict } from "@/src/model/app_verdict.ts";
import { dataTitle } from "@/src/model/data/data_title.ts";
import { dataNames } from "@/src/model/data/task_data.ts";
import { proxyOf } from "@/src/model/domains/web_ports.ts";
import { action, type Problem } from "@/src/model/problem.ts";
import { isRunning } from "@/src/model/services/service_status.ts";
import type { ReadyStandby } from "@/src/model/stacks/standby_state.ts";
import { takeoverText } from "@/src/model/stacks/standby_words.ts";
import type { View } from "@/src/model/view.ts";
import { appAddress } from "@/src/features/floating/model/app_address.ts";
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
  return {
    Name: app.name,
    Kind: app.kind,
    ...state,
    ...(Address && { Address }),
    ...(Rollout && { Rollout }),
    Problems: problems.map(({ Kind, Subject }) => ({ Kind, Subject })),
    ...(problems[0] && nextOf(evidence, app, state.State, problems[0])),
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
  const awaited = own.flatMap(({ Tasks, Nodes = [] }) => Tasks ? Nodes : []);
  if (state === "unknown") {
    return [...new Set([...nodesOf(view, app.tasks), ...awaited])].flatMap(about).filter(
      isNodeLoss,
    );
  }
  return [...new Set(awaited)].flatMap(about)
    .filter((problem) => isNodeLoss(problem) || problem.Kind === "node-inactive");
}

function rolloutOf({ services }: App): AppVerdict["Rollout"] {
  const states = services.map(({ UpdateStatus }) => UpdateStatus?.State);
  if (states.includes("rollback_started")) return "rolling-back";
  return states.includes("updating") ? "updating" : undefined;
}

/** The app's standby, if it is ready and the app's machine is down. */
function standbyAfterLoss({ view, nowMs }: Evidence, app: App): ReadyStandby | undefined {
  const standby = app.kind === "stack" ? standbyState(view, app.name, nowMs) : undefined;
  return standby?.State === "ready" && standby.Loss ? standby : undefined;
}

/** What comes next. A standby is better than the step of the problem, which is about the machine. */
function nextOf(
  evidence: Evidence,
  app: App,
  state: AppVerdict["State"],
  problem: Problem,
): Pick<AppVerdict, "Next" | "Takeover"> {
  if (problem.Kind === "quorum-lost" && state !== "unknown") return { Next: START_WITHOUT_LEADER };
  const standby = problem.Kind === "node-down" && standbyAfterLoss(evidence, app);
  if (!standby) return problem.Next ? { Next: problem.Next } : {};
  const name = shellWord(app.name);
  if (standby.Failover.Kind === "automatic") {
    const Takeover = takeoverText(app.name, standby);
    const Next = { Aim: `It ${Takeover}. To watch that`, Command: `fleet status ${name}` };
    return { Next, Takeover };
  }
  return {
    Next: {
      Aim: `If ${problem.Subject} stays off, start the app from its standby on ${standby.Node}`,
      Command: `fleet stack failover ${name}`,
      Actions: [action("Fail over…", `#/stack/${app.name}/failover`)],
    },
  };
}
