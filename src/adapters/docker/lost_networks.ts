/** Connects a running container again after `docker network disconnect`. */
import { pause } from "../../base/abortable.ts";
import { messageOf, withCause } from "../../base/errors.ts";
import { TemporaryError } from "../../core/task/controller.ts";
import { isExternal } from "../../model/networks/node_networks.ts";
import { joinedNetworks } from "../../model/ports/mesh_attachment.ts";
import type { Task } from "../../model/tasks/task.ts";
import { connect, joinsNetwork } from "./connections.ts";
import { hasEnded, type Inspection } from "./inspection.ts";
import type { TaskContainer } from "./task_container.ts";

const DEFAULT_BRIDGE = "bridge";
/** A script disconnects a container and connects it again to give it an alias, and must not fail. */
const GRACE_MS = 1_000;
const ALREADY_CONNECTED = /already (exists in|attached to) network/;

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
  await pause(GRACE_MS, signal);
  // To drop an alias, the agent itself disconnects the container and connects it again.
  await parts.aliases?.settled(task.ID);
  const found = await inspectNow(container, signal);
  for (const network of found ? lostNetworks(task, found) : []) {
    try {
      await regain(container, network, signal);
    } catch (error) {
      signal.throwIfAborted();
      if (error instanceof TemporaryError) throw error;
      const failure =
        `the container was disconnected from ${network}, and cannot be connected again`;
      if (await isRefusal(container, network, error, signal)) return withCause(failure, error);
    }
  }
  return undefined;
}

async function regain(
  container: TaskContainer,
  network: string,
  signal: AbortSignal,
): Promise<void> {
  const { task, parts } = container;
  const { endpoints } = await parts.networks(task, signal);
  const endpoint = endpoints.find((one) => one.network === network) ?? { network };
  await container.talk(() => connect(parts.engine, container.id!, [endpoint]));
  parts.logger?.log("warn", "connected a container to its network again", {
    task: task.ID,
    network,
  });
}

/**
 * False if a person has connected or stopped the container meanwhile. An inspection alone cannot
 * tell, because the engine also lists a network on which it has failed to publish the ports.
 */
async function isRefusal(
  container: TaskContainer,
  network: string,
  error: unknown,
  signal: AbortSignal,
): Promise<boolean> {
  const found = await inspectNow(container, signal);
  if (!found || hasEnded(found)) return false;
  const isListed = !lostNetworks(container.task, found).includes(network);
  return !(isListed && ALREADY_CONNECTED.test(messageOf(error)));
}

function inspectNow(
  container: TaskContainer,
  signal: AbortSignal,
): Promise<Inspection | undefined> {
  container.forgetInspection();
  return container.inspect(signal);
}
