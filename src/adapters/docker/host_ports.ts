import { StartError, TemporaryError } from "../../core/task/controller.ts";
import { inUseBy, isResolved, portProblem } from "../../model/networks/network_problem.ts";
import { portUsers, type UsedPort } from "../host/port_users.ts";
import { type EngineApi, engineGet } from "./engine.ts";
import { LABEL } from "./labels.ts";
import type { ListedContainer } from "./inspection.ts";
import { messageOf } from "../../base/errors.ts";
import { enginePorts } from "../../model/ports/publishing.ts";
import { portAddresses } from "../../model/ports/port_addresses.ts";
import type { Task } from "../../model/tasks/task.ts";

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

/** Ports that tasks publish through the engine, as `protocol/port`. */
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
  // In this order, the proxy of a container that stops meanwhile is not taken for a program.
  const [held, users] = [await holders(engine, signal), await portUsers(ports)];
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
    `a published port ${inUseBy(user)}`,
    { NodeOnly: true },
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
  const ports = numberedPorts(task);
  if (ports.length === 0) return;
  if (Date.now() - sinceMs <= PORT_WAIT_MS && await areHandedOver(engine, ports, signal)) {
    throw new TemporaryError(messageOf(error));
  }
  if (task.Publishing) await refuseTakenPort(task, ports);
  await refuseResolversPort(ports);
}

function numberedPorts(task: Task): UsedPort[] {
  const addressesOf = portAddresses({
    TaskTemplate: task.Spec,
    EndpointSpec: task.EndpointSpec ?? {},
  });
  return enginePorts(task).flatMap((one): UsedPort[] => {
    const [protocol, addresses] = [
      (one.Protocol ?? "tcp") as UsedPort["protocol"],
      addressesOf(one),
    ];
    return one.PublishedPort
      ? [{ protocol, port: one.PublishedPort, ...(addresses && { addresses }) }]
      : [];
  });
}

/**
 * Checks the ports of a slot's first task, before its container ties new volumes to this node.
 * @throws StartError if another program has one
 */
export async function checkFirstPorts(
  engine: EngineApi,
  task: Task,
  signal: AbortSignal,
): Promise<void> {
  if (!task.Publishing?.Ports.length || task.Replaces) return;
  const ports = numberedPorts(task);
  if ((await portUsers(ports)).size === 0) return;
  if (!await areHandedOver(engine, ports, signal)) await refuseTakenPort(task, ports);
}

/** @throws StartError in the mesh's words, which name the program that has the port */
async function refuseTakenPort(task: Task, ports: readonly UsedPort[]): Promise<void> {
  const users = await portUsers(ports);
  for (const { protocol, port: published } of ports) {
    const user = users.get(`${protocol}/${published}`);
    if (user === undefined) continue;
    const service = task.ServiceAnnotations?.Name ?? "";
    const { sentence } = portProblem({ protocol, published }, service, inUseBy(user));
    throw new StartError(sentence, { NodeOnly: true });
  }
}
