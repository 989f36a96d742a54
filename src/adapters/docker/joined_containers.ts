/** Gives a task's container the namespaces and volumes of the host or of other containers. */
import { type SharingEntry, sharingOf } from "../../model/services/sharing.ts";
import type { Task } from "../../model/tasks/task.ts";
import { type EngineApi, engineFind } from "./engine.ts";
import type { Inspection } from "./inspection.ts";
import { LABEL } from "./labels.ts";
import { StartError } from "../../core/task/controller.ts";

type Json = Record<string, unknown>;

const FIELDS = { network_mode: "NetworkMode", pid: "PidMode", ipc: "IpcMode" } as const;

/**
 * Completes the body of `POST /containers/create`.
 * @throws Error if a container is missing, or is not the task's to join
 */
export async function withOwners(
  engine: EngineApi,
  task: Task,
  request: Json,
  signal: AbortSignal,
): Promise<Json> {
  const host: Json & { VolumesFrom?: string[] } = { ...request["HostConfig"] as Json };
  const body: Json = { ...request, HostConfig: host };
  for (const sharing of sharingOf(task.Spec.ContainerSpec)) {
    const { key, kind, name, access } = sharing;
    const id = kind === "mode" ? undefined : await containerOf(engine, task, sharing, signal);
    if (key === "volumes_from") (host.VolumesFrom ??= []).push(access ? `${id}:${access}` : id!);
    else host[FIELDS[key]] = id === undefined ? name : `container:${id}`;
    if (key !== "network_mode") continue;
    delete body["NetworkingConfig"];
    delete body["ExposedPorts"];
    delete host["Dns"];
    delete host["ExtraHosts"];
  }
  return body;
}

async function containerOf(
  engine: EngineApi,
  task: Task,
  { key, kind, name }: SharingEntry,
  signal: AbortSignal,
): Promise<string> {
  const find = (reference: string) =>
    engineFind<Inspection>(engine, `/containers/${encodeURIComponent(reference)}/json`, signal);
  if (kind === "service") {
    const id = task.Joins?.find(({ Service }) => Service === name)?.ContainerID;
    if (id && await find(id)) return id;
    throw new Error(`${key}: the container of ${name} is gone: fleet restart ${name}`);
  }
  const found = await find(name);
  if (!found) {
    throw new StartError(
      `${key}: this node has no container ${name}: constrain the service to the node that has it, or put both services in one file`,
      { NodeOnly: true },
    );
  }
  if (found.Config.Labels?.[LABEL.owner] === undefined) return found.Id;
  throw new Error(`${key}: container ${name} belongs to fleet: put both services in one file`);
}
