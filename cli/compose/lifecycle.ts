/** Has the leader stop and start a project's services, and reports that as Docker Compose does. */
import { FleetError } from "@/src/base/errors.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import type { FleetCommand } from "../fleet_command.ts";
import type { ProjectFlags } from "../project/project_flags.ts";
import { parseUint } from "../spec/values.ts";
import type { VerbContext } from "../verb.ts";
import { type Container, containersOf, graceMs, hasEnded } from "./containers.ts";
import type { Project } from "./project.ts";
import { untilServed } from "../project/addresses.ts";
import { editedFiles, operate } from "../jobs/operate.ts";
import type { OperationRequest, Target } from "@/src/features/stacks/operations/operation.model.ts";

type Chosen = Pick<Project, "name" | "services" | "tasks">;

export const addTimeoutFlag = <F>(command: FleetCommand<F>) =>
  command.value(
    "-t, --timeout <seconds>",
    "Time until a container is killed (default its stop_grace_period)",
    parseUint,
  );

/** @throws FleetError invalid, because a deployment would kill a container earlier than the person wants */
export function checkTimeout({ services }: Pick<Project, "services">, seconds = 0): void {
  const short = services.find(({ service }) => graceMs(service) < seconds * 1000);
  if (!short) return;
  throw new FleetError(
    "invalid",
    `--timeout cannot exceed the ${
      graceMs(short.service) / 1000
    } s after which a node kills ${short.key}: ` +
      `leave it out, or first deploy "stop_grace_period: ${seconds}s"`,
  );
}

/** The part of a request that makes it Compose's. */
export const asCompose = (
  seconds?: number,
): Pick<OperationRequest, "AsCompose" | "GraceSeconds"> => (
  { AsCompose: true, ...(seconds !== undefined && { GraceSeconds: seconds }) }
);

/** Returns a function that prints Compose's line of progress for each container of a changed service. */
export const saying =
  ({ warn }: VerbContext, containers: readonly Container[], word: string) =>
  ({ ID, Changed }: Pick<Target, "ID" | "Changed">): void => {
    for (const { service, name } of containers) {
      if (Changed && service.ID === ID) warn(`Container ${name} ${word}`);
    }
  };

/** @throws NotConvergedError after a failed `pre_stop` hook */
export async function stopServices(
  context: VerbContext,
  project: Chosen,
  seconds?: number | "kill",
): Promise<void> {
  const containers = containersOf(project);
  const done = (one: Target): void =>
    saying(context, containers, one.MayRunOn ? "Stopping" : "Stopped")(one);
  const Services = project.services.map(({ service: { ID } }) => ({ ID }));
  const how = seconds === "kill" ? { ...asCompose(), Kills: true } : asCompose(seconds);
  await operate(context, { Kind: "stop", Services, ...how }, { done });
}

/**
 * Starts the services that are stopped or have ended.
 * @param source the project whose edited files they get, if any
 * @throws NotConvergedError if a container does not reach the goal
 */
export async function startServices(
  context: VerbContext,
  project: Chosen,
  source?: ProjectFlags,
  goal: Pick<Target, "Goal" | "TimeoutSeconds"> = { Goal: "started" },
): Promise<void> {
  const containers = containersOf(project);
  const resting = project.services.filter((one) =>
    isStopped(one.service.Spec) || hasEnded(one, containers)
  )
    .map(({ service }) => service);
  const filesOf = source && await editedFiles({ ...context, print: context.warn }, resting, source);
  const Services = project.services.map(({ service }) => ({
    ID: service.ID,
    ...goal,
    ...filesOf?.(service),
  }));
  const done = saying(context, containers, "Started");
  await operate(context, { Kind: "start", Services, ...asCompose() }, {
    done,
    waits: context.warn,
  });
  await untilServed(context, resting);
}
