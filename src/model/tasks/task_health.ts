/**
 * In Swarm, a task runs only while it is healthy. With Docker Compose, a health check only informs:
 * such a task is `running` from its start, and its status message has its health.
 */
import { FleetError } from "../../base/errors.ts";
import type { ContainerSpec } from "../containers/container_spec.ts";
import { ownLabel } from "../labels/own_labels.ts";
import type { Task, TaskStatus } from "./task.ts";
import { isDown } from "./task_restarts.ts";

/** Container label: `keep` as with Docker Compose, or `replace`, which is the default. */
export const UNHEALTHY_LABEL = "fleet.unhealthy";

export const HEALTH_MESSAGES = { starting: "health: starting", unhealthy: "unhealthy" } as const;
export type PoorHealth = keyof typeof HEALTH_MESSAGES;

export const keepsUnhealthy = (spec: ContainerSpec | undefined): boolean =>
  ownLabel(spec?.Labels, UNHEALTHY_LABEL) === "keep";

/** @throws FleetError invalid */
export function checkUnhealthyLabel(spec: ContainerSpec | undefined): void {
  const text = ownLabel(spec?.Labels, UNHEALTHY_LABEL) ?? "replace";
  if (text === "keep" || text === "replace") return;
  throw new FleetError("invalid", `${UNHEALTHY_LABEL}: keep or replace, not "${text}"`);
}

/** Whether the task has a health check, from its spec or its image. */
export function hasHealthCheck({ Spec, Status }: Pick<Task, "Spec" | "Status">): boolean {
  const [test = "NONE"] = Spec.ContainerSpec?.Healthcheck?.Test ?? [];
  return test !== "NONE" || Status.ContainerStatus?.HasCheck === true;
}

/**
 * Why a running task is not healthy; undefined for all other tasks. `starting`: its health check
 * has no result yet. `down`: its program is between two runs, or stopped.
 */
export function poorHealth({ State, Message }: TaskStatus): PoorHealth | "down" | undefined {
  if (State !== "running") return undefined;
  if (isDown({ State, Message })) return "down";
  if (Message === HEALTH_MESSAGES.starting) return "starting";
  return Message === HEALTH_MESSAGES.unhealthy ? "unhealthy" : undefined;
}

/** Why a deployment of these tasks has failed, if one of them is unhealthy. */
export function healthFailure(
  tasks: readonly Pick<Task, "Status" | "DesiredState">[],
): string | undefined {
  const isAnyUnhealthy = tasks.some(({ Status, DesiredState }) =>
    DesiredState === "running" && poorHealth(Status) === "unhealthy"
  );
  return isAnyUnhealthy
    ? "it runs, but is unhealthy: correct its health check, or disable it"
    : undefined;
}
