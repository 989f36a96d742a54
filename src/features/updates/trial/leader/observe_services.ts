/** One poll in the trial of a safe update: asks the nodes about each service, and then the judge. */
import { judgeService } from "@/src/core/serving/judge.ts";
import type { Probed } from "@/src/core/serving/probed_ports.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { makesSameTasks } from "@/src/model/services/significant_spec.ts";
import { hasHealthCheck } from "@/src/model/tasks/task_health.ts";
import type { Deployment } from "@/src/features/stacks/records/model/stack.ts";
import { type Finding, RESULT_OF_ANSWER } from "@/src/features/stacks/records/model/finding.ts";
import { servicesOf, withNetworkIds } from "../../job/core/records.ts";
import type { Run } from "../../job/update_run.leader.ts";
import { servingTask } from "../probes.core.ts";
import { portsOfTask, probeDomains, repeatProbes } from "./probe_containers.ts";

/** The state of one service at one poll. */
export interface Observation {
  /** Whether the service works, has failed or could not be checked, and why. */
  readonly finding: Finding;
  /**
   * The time since which all tasks run, so another value at the next poll shows a restart. It is
   * always 0 for a service outside the deployment, and undefined while the service does not run.
   */
  readonly runId: number | undefined;
  /** The failure is definite, unlike that of an app that may still be starting. */
  readonly isError: boolean;
  /** The update has added the service, or replaced its tasks. */
  readonly isChanged: boolean;
  /** Its containers pass a health check. */
  readonly isHealthy: boolean;
}

export async function observeServices(run: Run, deployment: Deployment): Promise<Observation[]> {
  const observations = await Promise.all(
    servicesOf(run.store, run.stack).map((service) => observeService(run, service, deployment)),
  );
  return observations.filter((observation) => observation !== undefined);
}

/** Undefined for a service that is not in the deployment, and did not work before. */
async function observeService(
  run: Run,
  service: Service,
  deployment: Deployment,
): Promise<Observation | undefined> {
  const { store, job, clock } = run;
  const name = service.Spec.Name!;
  const progress = deployment.Services.find(({ ID }) => ID === service.ID);
  // `Working` names the services that ran before the update, and `Before` has their old specs.
  if (!progress && !job.Working.includes(name)) return undefined;
  const savedSpec = job.Before.Services.find(({ Name }) => Name === name);
  const oldSpec = savedSpec && withNetworkIds(store, savedSpec);

  const answers = await askNode(run, service, oldSpec);
  const judgement = judgeService(store, service, {
    nowMs: clock.now(),
    deployed: { isChanged: false, minRunMs: progress ? progress.MinRunMs : 0 },
    probed: { ...answers, before: job.Listened?.[name] ?? [], isUntouched: !progress },
  });
  const { answer, state, why, isDefinite = false } = judgement;
  // A version stays only once all its services have started.
  const Result = answer === "starts" ? "failed" : RESULT_OF_ANSWER[answer];
  const runs = Result !== "failed" || state === "unreachable" || state === "opening";
  const runId = progress ? judgement.run.sinceMs : 0;
  return {
    finding: { Service: name, Result, Why: why },
    runId: runs ? runId : undefined,
    isError: isDefinite,
    isChanged: !oldSpec || !makesSameTasks(oldSpec, service.Spec),
    isHealthy: answer === "serves" && state === "running" &&
      judgement.run.tasks.some(hasHealthCheck),
  };
}

const NO_PORTS = { listening: [], exposed: [], answers: [] };

/** Has the node of a running task list its container's ports, and probe them. */
async function askNode(
  run: Run,
  service: Service,
  oldSpec: ServiceSpec | undefined,
): Promise<Omit<Probed, "before" | "isUntouched">> {
  const task = servingTask(run.store, service.Spec.Name!);
  if (!task) return { ...NO_PORTS, container: "absent" };
  const ports = await portsOfTask(run, task).catch(() => "node-silent" as const);
  if (ports === "node-silent") return { ...NO_PORTS, container: "node-silent" };
  if (!ports) return { ...NO_PORTS, container: "ended" };
  // On other networks, a port that is not published may be out of the node's reach.
  const hasSameNetworks = oldSpec && networksOf(oldSpec) === networksOf(service.Spec);
  const answers = await Promise.all([
    repeatProbes(run, service, hasSameNetworks ? ports.Listening : []),
    probeDomains(run, service, oldSpec),
  ]);
  return {
    container: "runs",
    listening: ports.Listening,
    exposed: ports.Exposed,
    answers: answers.flat(),
  };
}

const networksOf = ({ TaskTemplate }: ServiceSpec): string =>
  (TaskTemplate?.Networks ?? []).map(({ Target }) => Target).sort().join();
