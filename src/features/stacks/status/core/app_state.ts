/** Sums up the judge's answers on an app's services in one word, and names the one in trouble. */
import { failures } from "@/src/core/problems/failures.ts";
import { knownAbsence } from "@/src/core/problems/list.ts";
import { type Judgement, judgeService } from "@/src/core/serving/judge.ts";
import type { ServingState } from "@/src/core/serving/ruling.ts";
import type { AppState, AppVerdict } from "@/src/model/app_verdict.ts";
import type { Problem } from "@/src/model/problem.ts";
import { hasDomain, isEntrance } from "@/src/model/services/entrances.ts";
import type { Service } from "@/src/model/services/service.ts";
import { isRunning } from "@/src/model/services/service_status.ts";
import { waitOf } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { type App, serviceName } from "./apps.ts";
import { hasOutage } from "@/src/model/app_words.ts";
import { isPausedAtEngine, unpauseCommand } from "@/src/model/containers/paused.ts";

const FAILURES = ["tasks-fail", "image-missing", "update-paused"];

/**
 * The state that a service gives its app, the worst first. A service that is down says more than
 * one that waits for it, or that a person has stopped.
 */
const APP_STATES: Readonly<Record<ServingState, AppState>> = {
  blocked: "down",
  failed: "down",
  ended: "down",
  restarting: "down",
  stopping: "stopping",
  waiting: "waiting",
  starting: "starting",
  unhealthy: "unhealthy",
  unsteady: "unhealthy",
  checking: "starting",
  unreachable: "unreachable",
  opening: "starting",
  stopped: "stopped",
  running: "running",
  finished: "idle",
  idle: "idle",
};
const WORST_FIRST = Object.keys(APP_STATES);

interface Circumstances {
  readonly nowMs: number;
  /** The nodes that do not answer, and are not marked as down. */
  readonly silentIds: ReadonlySet<string>;
  /** The app's errors and warnings. */
  readonly problems: readonly Problem[];
  /** Whether the app has a domain, and no proxy runs. */
  readonly isCutOff: boolean;
}

type Summary = Pick<AppVerdict, "State" | "Trouble">;

interface Member extends Judgement {
  readonly service: Service;
  readonly isDown: boolean;
  /** Whether at least one of its replicas runs, and is in no crash loop. */
  readonly hasReplica: boolean;
}

export function stateOfApp(view: View, app: App, circumstances: Circumstances): Summary {
  const { silentIds, problems, isCutOff } = circumstances;
  const isSilent = app.tasks.length > 0 && app.tasks.every(({ NodeID }) => silentIds.has(NodeID!));
  if (isSilent) return { State: "unknown" };
  const members = app.services.map((service) => memberOf(view, app, service, circumstances));
  const down = members.filter(({ isDown }) => isDown);
  if (down.length > 0 && down.every(({ service }) => mayRunUnseen(view, service))) {
    return { State: "unknown" };
  }
  const summary = whilePaused(app, whileClosed(app, summaryOf(view, members)));
  // A person may stop a worker, and the app is still meant to serve.
  const isMeantToServe = summary.State === "running" || summary.State === "partly-stopped" &&
      members.some(({ service, state }) => hasDomain(service) && state === "running");
  if (!isMeantToServe) return summary;
  if (problems.some(({ LacksData }) => LacksData)) return { State: "data-missing" };
  return isCutOff ? { State: "unreachable" } : summary;
}

/** Containers outlive their agent, so one may still serve on a machine that lacks only that. */
function mayRunUnseen(view: View, service: Service): boolean {
  return [...view.tasksOfService(service.ID)].some(({ NodeID = "", Status }) => {
    const node = view.get("node", NodeID);
    if (!node || node.Away || Status.State !== "running") return false;
    const absence = knownAbsence(view, node);
    return absence === "agent-silent" || absence === "agent-refused";
  });
}

/** Services that run behind closed doors serve nobody yet. */
function whileClosed({ services }: App, summary: Summary): Summary {
  const closed = services.filter(({ Hold }) => Hold === "closed");
  const service = closed.find(isEntrance) ?? closed[0];
  if (!service || !["running", "partly-stopped"].includes(summary.State)) return summary;
  const Reason = "it is closed to visitors until the safe update ends";
  return { State: "starting", Trouble: { Service: serviceName(service), Reason } };
}

/** A paused container keeps its task running, and answers nobody. An outage says more. */
function whilePaused({ services, tasks }: App, summary: Summary): Summary {
  const task = tasks.find(isPausedAtEngine);
  const service = services.find(({ ID }) => ID === task?.ServiceID);
  if (!task || !service || hasOutage(summary)) return summary;
  const Reason = `it is paused; to resume it: ${unpauseCommand(task)}`;
  return { State: "paused", Trouble: { Service: serviceName(service), Reason } };
}

function memberOf(view: View, app: App, service: Service, circumstances: Circumstances): Member {
  const { problems, nowMs } = circumstances;
  const failure = problems.find(({ Kind, Subject }) =>
    Subject === serviceName(service) && FAILURES.includes(Kind)
  );
  const crashes = failure?.Tasks ? failures(view, service, nowMs) : [];
  const judgement = judgeService(view, service, { nowMs, crashes });
  const hasReplica = !failure?.IsDown &&
    app.tasks.some((task) => task.ServiceID === service.ID && isRunning(view, task));
  return { ...judgement, service, hasReplica, isDown: isDown(view, judgement) };
}

/** A wait for another service, or for work on the data, passes by itself. */
function isDown(view: View, { state, readiness }: Judgement): boolean {
  if (state !== "waiting") return APP_STATES[state] === "down";
  const task = view.get("task", readiness.Task ?? "");
  const waitsFor = task && waitOf(task)?.Kind;
  return waitsFor !== "dependency" && waitsFor !== "data-busy";
}

function summaryOf(view: View, members: readonly Member[]): Summary {
  const rankOf = ({ isDown, state }: Member) => isDown ? -1 : WORST_FIRST.indexOf(state);
  const worst = members.reduce((a, b) => rankOf(b) < rankOf(a) ? b : a);
  const State = stateByWorst(worst, members);
  const Reason = State === "running" ? undefined : reasonOf(view, worst);
  return Reason ? { State, Trouble: { Service: serviceName(worst.service), Reason } } : { State };
}

function stateByWorst(worst: Member, members: readonly Member[]): AppState {
  const someRun = members.some(({ hasReplica }) => hasReplica);
  const isScheduled = members.some(({ service, state }) => service.Schedule && state === "idle");
  if (worst.state === "stopped" && (someRun || isScheduled)) return "partly-stopped";
  if (!worst.isDown) return APP_STATES[worst.state];
  // A database that runs is of no use to visitors who cannot get in.
  const entrances = members.filter(({ service }) => isEntrance(service));
  const isShut = entrances.length > 0 && !entrances.some(({ hasReplica }) => hasReplica);
  return someRun && !isShut ? "partly-down" : "down";
}

function reasonOf(view: View, { state, why, readiness }: Member): string | undefined {
  // The problem of its domain or port says more.
  if (state === "unreachable") return undefined;
  if (state !== readiness.State) return `it ${why}`;
  // A wait's ways out stay with `fleet doctor`, because some of them give data up.
  const task = view.get("task", readiness.Task ?? "");
  return readiness.Reason && ((task && waitOf(task)?.Problem) ?? readiness.Reason);
}
