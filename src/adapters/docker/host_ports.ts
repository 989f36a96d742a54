import { StartError } from "../../core/task/controller.ts";
import { isResolved, takenPortAdvice } from "../../model/network_problem.ts";
import { portUsers } from "../host/port_users.ts";
import type { UsedPort } from "../host/port_users.ts";
import { engineGet } from "./engine.ts";
import type { EngineApi } from "./engine.ts";
import { LABEL } from "./labels.ts";
import type { ListedContainer } from "./inspection.ts";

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
export async function areHandedOver(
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
export async function refuseResolversPort(ports: readonly UsedPort[]): Promise<void> {
  const user = [...(await portUsers(ports)).values()].find(isResolved);
  if (user === undefined) return;
  throw new StartError(
    `a published port is in use by ${user} on this node: ${takenPortAdvice(user)}`,
    {
      NodeOnly: true,
    },
  );
}
