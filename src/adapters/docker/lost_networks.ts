/** Connects a running container again after `docker network disconnect`. */
import { withCause } from "../../base/errors.ts";
import { TemporaryError } from "../../core/task/controller.ts";
import { isExternal } from "../../model/networks/node_networks.ts";
import { joinedNetworks } from "../../model/ports/mesh_attachment.ts";
import type { Task } from "../../model/tasks/task.ts";
import { connect, joinsNetwork } from "./connections.ts";
import { hasEnded, type Inspection } from "./inspection.ts";
import type { TaskContainer } from "./task_container.ts";

const DEFAULT_BRIDGE = "bridge";

/**
 * The names of the networks that a running container lacks. An external network does not count: its
 * owner, and `fleet network share`, must disconnect all containers to replace it.
 */
export function lostNetworks(task: Task, found: Inspection): string[] {
  if (hasEnded(found) || joinsNetwork(task)) return [];
  const wanted = joinedNetworks(task).flatMap(
    ({ NetworkID, Name = NetworkID, Addresses, OnNode }) => {
      if (OnNode) return isExternal(OnNode) ? [] : OnNode.Name ?? [];
      return Addresses?.length ? Name : [];
    },
  );
  const mode = found.HostConfig?.NetworkMode;
  if (mode === DEFAULT_BRIDGE || mode === "default") wanted.push(DEFAULT_BRIDGE);
  return wanted.filter((name) => !found.NetworkSettings.Networks?.[name]);
}

/**
 * Gives the container its lost networks, with the same addresses and names as before.
 * @returns why the container stays disconnected; undefined if it does not
 * @throws TemporaryError if the engine does not answer
 */
export async function regainNetworks(
  container: TaskContainer,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { task, parts } = container;
  // To drop an alias, the agent itself disconnects the container and connects it again.
  await parts.aliases?.settled(task.ID);
  const lost = await lostNow(container, signal);
  if (lost.length === 0) return undefined;
  try {
    const { endpoints } = await parts.networks(task, signal);
    const missing = lost.map((network) =>
      endpoints.find((endpoint) => endpoint.network === network) ?? { network }
    );
    await container.talk(() => connect(parts.engine, container.id!, missing));
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof TemporaryError) throw error;
    // A person may have connected or stopped the container meanwhile.
    const remaining = await lostNow(container, signal);
    if (remaining.length === 0) return undefined;
    const failure = `the container was disconnected from ${remaining.join(", ")}`;
    return withCause(`${failure}, and cannot be connected again`, error);
  }
  parts.logger?.log("warn", "connected a container to its networks again", {
    task: task.ID,
    networks: lost.join(", "),
  });
  return undefined;
}

async function lostNow(container: TaskContainer, signal: AbortSignal): Promise<string[]> {
  container.forgetInspection();
  const found = await container.inspect(signal);
  return found ? lostNetworks(container.task, found) : [];
}
