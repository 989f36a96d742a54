/**
 * One poll in the trial of a safe update: finds out whether each service runs, and whether its
 * ports answer the probes that the old version answered.
 */
import type { Service } from "@/src/model/services/service.ts";
import { makesSameTasks } from "@/src/model/services/significant_spec.ts";
import type { Deployment } from "@/src/features/stacks/records/model/stack.ts";
import type { Finding } from "@/src/features/stacks/records/model/finding.ts";
import { findingOf } from "@/src/features/stacks/verdict/observation.model.ts";
import { servicesOf, withNetworkIds } from "../../job/core/records.ts";
import type { Run } from "../../job/update_run.leader.ts";
import { isError, sendProbes } from "./repeat_probes.ts";
import { type Role, runningState } from "./running_state.ts";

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
}

const NO_PORTS = { Listening: [], Exposed: [] };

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
  const { store, job } = run;
  const name = service.Spec.Name!;
  const progress = deployment.Services.find(({ ID }) => ID === service.ID);
  // `Working` names the services that ran before the update, and `Before` has their old specs.
  if (!progress && !job.Working.includes(name)) return undefined;
  const oldSpec = job.Before.Services.find(({ Name }) => Name === name);
  const isChanged = !oldSpec || !makesSameTasks(withNetworkIds(store, oldSpec), service.Spec);

  const role: Role = progress ? { kind: "deployed", progress } : { kind: "untouched" };
  const state = await runningState(run, service, role);
  if (state.kind !== "running") {
    const finding = { Service: name, Result: "failed", Why: state.why } as const;
    return { finding, runId: undefined, isError: state.kind === "quit", isChanged };
  }

  const ports = state.container.kind === "runs" ? state.container.ports : undefined;
  // On other networks, a port that is not published may be out of the node's reach.
  const hasSameNetworks = oldSpec &&
    networksOf(withNetworkIds(store, oldSpec)) === networksOf(service.Spec);
  const reachablePorts = ports && hasSameNetworks ? ports.Listening : [];
  const answers = await sendProbes(run, service, reachablePorts);
  const listenedBefore = job.Listened?.[name] ?? [];
  // Only a program that runs all the time must listen where the old version did.
  const mustKeepPorts = state.container.kind !== "absent" && !state.worksByExiting;
  const result = findingOf({
    // A service that the update has left alone may have been unhealthy before.
    tasks: progress ? state.tasks : [],
    isScheduled: !!service.Schedule,
    trial: {
      answers,
      before: mustKeepPorts ? listenedBefore : [],
      ports: ports ?? NO_PORTS,
    },
  });
  return {
    finding: { Service: name, ...result },
    runId: progress ? state.sinceMs : 0,
    isError: answers.some(isError),
    isChanged,
  };
}

const networksOf = ({ TaskTemplate }: Service["Spec"]): string =>
  (TaskTemplate?.Networks ?? []).map(({ Target }) => Target).sort().join();
