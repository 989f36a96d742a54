import type { Duplex } from "../../../base/duplex.ts";
import { FleetError } from "../../../base/errors.ts";
import type { Backend } from "../../backend.ts";
import type { EngineFetch } from "../../engine_fetch.ts";
import type { RequestHead } from "../../front/request_head.ts";
import { exchangedContainer, remoteExec } from "../../front/route_choice.ts";
import { findRemoteTask } from "./remote_containers.ts";

/**
 * Opens a connection to another node's engine if the request concerns a task's container on that
 * node. This covers attach, cp, and commands started by `exec`. Returns undefined for requests that
 * this node handles itself.
 */
export async function remoteExchange(
  backend: Backend,
  engine: EngineFetch,
  { method, target, headers }: RequestHead,
): Promise<Duplex | undefined> {
  const exec = remoteExec(target);
  const query = target.includes("?") ? target.slice(target.indexOf("?")) : "";
  // This signal is never aborted, because the connection must stay open until either side closes
  // it.
  const { signal } = new AbortController();
  if (exec) {
    if (!backend.localState().manager) {
      throw new FleetError("not-found", `No such exec instance: ${exec.exec}`);
    }
    const path = `exec/${exec.exec}/${exec.what}${query}`;
    return await backend.exchange({ taskId: exec.taskId, method, path, headers }, signal);
  }
  const container = exchangedContainer(method, target);
  if (container === undefined) return undefined;
  const task = await findRemoteTask(backend, engine, container);
  if (!task) return undefined;
  const what = /\/containers\/[^/]+\/([a-z]+)/.exec(target)![1];
  const path = `${what}${query}`;
  return await backend.exchange({ taskId: task.ID, method, path, headers }, signal);
}
