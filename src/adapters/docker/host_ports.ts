import { StartError, TemporaryError } from "../../core/task/controller.ts";
import { isResolved, takenPortAdvice } from "../../model/network_problem.ts";
import { portUsers } from "../host/port_users.ts";
import type { UsedPort } from "../host/port_users.ts";
import { engineGet } from "./engine.ts";
import type { EngineApi } from "./engine.ts";
import { LABEL } from "./labels.ts";
import type { ListedContainer } from "./inspection.ts";
import { messageOf } from "../../base/errors.ts";
import { eachPort } from "../../model/port_ranges.ts";
import type { Task } from "../../model/task.ts";

/**
 * Matches the engine's error for a port that a container or another program is using. The wording
 * depends on the engine's version.
 */
const PORT_TAKEN = /port is already allocated|address already in use/;

export function isPortTaken(error: unknown): boolean {
  return error instanceof Error && PORT_TAKEN.test(error.message);
}

/** Ports that running containers publish on this machine, by `protocol/port`. */
async function holders(
  engine: EngineApi,
  signal: AbortSignal,
): Promise<Map<string, { readonly id: string; readonly isTask: boolean }>> {
  const listed = await engineGet<ListedContainer[]>(engine, "/containers/json", signal);
  return new Map(
    listed.flatMap(({ Id, Labels, Ports }) =>
      (Ports ?? []).filter(({ PublicPort }) => PublicPort).map((
        { PublicPort, Type },
      ) => [`${Type}/${PublicPort}`, { id: Id, isTask: Labels?.[LABEL.owner] !== undefined }])
    ),
  );
}

/** Ports that tasks publish on this machine in host mode, as `protocol/port`. */
export async function taskPorts(engine: EngineApi, signal: AbortSignal): Promise<Set<string>> {
  const held = await holders(engine, signal);
  return new Set([...held].filter(([, { isTask }]) => isTask).map(([key]) => key));
}

/**
 * Whether a task should wait for these ports instead of failing. True if each port is free, or is
 * held by another task or the routing mesh. A port held in this way may be moving from one service
 * to another. In that case, it becomes free once the old service's tasks have stopped.
 */
async function areHandedOver(
  engine: EngineApi,
  ports: readonly UsedPort[],
  signal: AbortSignal,
): Promise<boolean> {
  const [held, users] = await Promise.all([holders(engine, signal), portUsers(ports)]);
  return ports.every(({ protocol, port }) => {
    const holder = held.get(`${protocol}/${port}`);
    if (holder) return holder.isTask;
    const user = users.get(`${protocol}/${port}`);
    return user === undefined || user === "fleet itself";
  });
}

/**
 * The engine's error does not say that the machine's own resolver has port 53.
 * @throws StartError with advice, if systemd-resolved listens at one of the ports
 */
async function refuseResolversPort(ports: readonly UsedPort[]): Promise<void> {
  const user = [...(await portUsers(ports)).values()].find(isResolved);
  if (user === undefined) return;
  throw new StartError(
    `a published port is in use by ${user} on this node: ${takenPortAdvice(user)}`,
    {
      NodeOnly: true,
    },
  );
}

/** How long to wait for a port that is in use by other tasks, which must drain and stop first. */
const PORT_WAIT_MS = 60_000;

/**
 * Decides whether to retry a start that has failed since `sinceMs` because a port is taken.
 * @throws TemporaryError to request a retry, if the ports may soon be free (see
 * {@link areHandedOver}) and the task has waited no longer than {@link PORT_WAIT_MS}
 */
export async function waitForPorts(
  engine: EngineApi,
  task: Task,
  { error, sinceMs }: { readonly error: unknown; readonly sinceMs: number },
  signal: AbortSignal,
): Promise<void> {
  if (Date.now() - sinceMs > PORT_WAIT_MS) return;
  const ports = eachPort(task.EndpointSpec?.Ports).flatMap((port) => {
    const { PublishMode, PublishedPort = 0, Protocol = "tcp" } = port;
    const protocol = Protocol as "tcp" | "udp" | "sctp";
    return PublishMode === "host" && PublishedPort > 0 ? [{ protocol, port: PublishedPort }] : [];
  });
  if (ports.length === 0) return;
  if (await areHandedOver(engine, ports, signal)) throw new TemporaryError(messageOf(error));
  await refuseResolversPort(ports);
}
