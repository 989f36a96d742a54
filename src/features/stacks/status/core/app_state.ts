/** Sums up the states of an app's services in one word, and names the service that is in trouble. */
import { readinessOf } from "@/src/core/orchestrator/readiness.ts";
import type { AppState, AppVerdict } from "@/src/model/app_verdict.ts";
import type { Problem } from "@/src/model/problem.ts";
import { type Readiness, READINESS_STATES } from "@/src/model/services/readiness.ts";
import { hasDomain, isEntrance } from "@/src/model/services/entrances.ts";
import type { Service } from "@/src/model/services/service.ts";
import { isRunning, replicaCount } from "@/src/model/services/service_status.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { waitOf } from "@/src/model/tasks/task.ts";
import { poorHealth } from "@/src/model/tasks/task_health.ts";
import type { View } from "@/src/model/view.ts";
import { type App, serviceName } from "./apps.ts";

type ServiceReadiness = Readiness & { readonly Service: string };

const FAILURES = ["tasks-fail", "image-missing", "update-paused"];

interface Circumstances {
  /** The nodes that do not answer, and are not marked as down. */
  readonly silentIds: ReadonlySet<string>;
  /** The app's errors and warnings. */
  readonly problems: readonly Problem[];
  /** Whether the app has a domain, and no proxy runs. */
  readonly isCutOff: boolean;
}

type Judged = Pick<AppVerdict, "State" | "Trouble">;

export function stateOfApp(view: View, app: App, circumstances: Circumstances): Judged {
  const { silentIds, problems, isCutOff } = circumstances;
  const isSilent = app.tasks.length > 0 && app.tasks.every(({ NodeID }) => silentIds.has(NodeID!));
  if (isSilent) return { State: "unknown" };
  const judged = stateOfServices(view, app, problems);
  // A person may stop a worker, and the app is still meant to serve.
  const isMeantToServe = judged.State === "running" || judged.State === "partly-stopped" &&
      app.services.some((one) => hasDomain(one) && readinessOf(view, one).State === "running");
  if (!isMeantToServe) return judged;
  if (problems.some(({ LacksData }) => LacksData)) return { State: "data-missing" };
  const isUnreachable = isCutOff || problems.some(({ Kind }) => Kind === "domain-port");
  return isUnreachable ? { State: "unreachable" } : judged;
}

/** A program in a crash loop runs now and then, and a server that has ended looks like finished work. */
function withFailure(readiness: Readiness, problem: Problem | undefined): Readiness {
  const seemsWell = ["running", "checking", "starting"].includes(readiness.State);
  if (!problem?.Tasks) return readiness;
  const Reason = problem.Cause ?? problem.Sentence;
  if (readiness.State === "finished" && problem.IsDown) return { State: "failed", Reason };
  return seemsWell ? { State: "restarting", Reason } : readiness;
}

/** An update can fail before it stops a task, as with a mistyped image. Then no visitor notices it. */
function servesDespiteUpdate(view: View, service: Service, problem: Problem | undefined): boolean {
  if (problem?.Kind !== "update-paused" || problem.Tasks || isStopped(service.Spec)) return false;
  const { wanted } = replicaCount(view, service);
  const serving = [...view.tasksOfService(service.ID)]
    .filter((task) => isRunning(view, task) && !poorHealth(task.Status));
  return wanted > 0 && serving.length >= wanted;
}

function stateOfServices(view: View, app: App, problems: readonly Problem[]): Judged {
  const failureOf = (name: string) =>
    problems.find(({ Kind, Subject }) => Subject === name && FAILURES.includes(Kind));
  const worstFirst = app.services.map((service): ServiceReadiness => {
    const Service = serviceName(service);
    if (servesDespiteUpdate(view, service, failureOf(Service))) {
      return { State: "running", Service };
    }
    return { ...withFailure(readinessOf(view, service), failureOf(Service)), Service };
  }).sort((a, b) => rankOf(view, a) - rankOf(view, b));
  const worst = worstFirst[0]!;
  const serving = app.services.filter((service) =>
    !failureOf(serviceName(service))?.IsDown &&
    app.tasks.some((task) => task.ServiceID === service.ID && isRunning(view, task))
  );
  // A database that runs is of no use to visitors who cannot get in.
  const isShut = app.services.some(isEntrance) && !serving.some(isEntrance);
  const State = isShut && isDown(view, worst)
    ? "down"
    : stateByWorst(view, worst, serving.length > 0);
  if (State === "running" || !worst.Reason) return { State };
  // A wait's ways out stay with `fleet doctor`, because some of them give data up.
  const task = view.get("task", worst.Task ?? "");
  const Reason = (task && waitOf(task)?.Problem) ?? worst.Reason;
  return { State, Trouble: { Service: worst.Service, Reason } };
}

/** A service that is down says more than one that waits for it, or that a person has stopped. */
function rankOf(view: View, readiness: ServiceReadiness): number {
  if (isDown(view, readiness)) return -1;
  if (readiness.State === "stopped") return READINESS_STATES.indexOf("running") - 0.5;
  return READINESS_STATES.indexOf(readiness.State);
}

function isDown(view: View, { State, Task = "" }: Readiness): boolean {
  if (State !== "waiting") return ["blocked", "failed", "restarting"].includes(State);
  const task = view.get("task", Task);
  const waitsFor = task && waitOf(task)?.Kind;
  return waitsFor !== "dependency" && waitsFor !== "data-busy";
}

function stateByWorst(view: View, worst: Readiness, someRun: boolean): AppState {
  if (isDown(view, worst)) return someRun ? "partly-down" : "down";
  switch (worst.State) {
    case "stopped":
      return someRun ? "partly-stopped" : "stopped";
    case "stopping":
    case "waiting":
    case "unhealthy":
    case "running":
      return worst.State;
    case "finished":
    case "idle":
      return "idle";
    default:
      return "starting";
  }
}
