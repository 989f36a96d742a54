/** A project's containers, asked from the engines. A start of `docker` for each would be too slow. */
import { readLogFrames } from "@/src/base/log_frames.ts";
import { unixHttpClient } from "@/src/base/outgoing.ts";
import { PROJECT_LABEL, SERVICE_LABEL } from "@/src/model/stacks/compose_labels.ts";
import type { HomeHost } from "../home_server/home_host.ts";
import type { Inspection } from "./fields.ts";
import type { Service } from "./project.ts";

const REQUEST_MS = 60_000;

export interface Container {
  readonly host: HomeHost;
  readonly id: string;
  readonly service: Service;
  /** The id of fleet's task. */
  readonly task: string | undefined;
  readonly state: "created" | "running" | "restarting" | "removing" | "exited" | "dead" | "paused";
  /** Names the newest start of this container, and is undefined before the first one. */
  readonly start: string | undefined;
  readonly inspection: Inspection;
}

interface Inspected extends Inspection {
  readonly Config: { readonly Labels: Record<string, string> };
  readonly State: { readonly Status: Container["state"]; readonly StartedAt: string };
}

/** Returns undefined if the object is gone, or is in no state for the request. */
async function request(
  host: HomeHost,
  method: string,
  path: string,
  body?: unknown,
): Promise<Uint8Array | undefined> {
  using client = unixHttpClient(host.labHost.layout.engineSocket);
  const response = await fetch(`http://127.0.0.1${path}`, {
    ...{ client, method, signal: AbortSignal.timeout(REQUEST_MS) },
    ...body !== undefined &&
      { body: JSON.stringify(body), headers: { "content-type": "application/json" } },
  });
  const bytes = await response.bytes();
  if (response.ok) return bytes;
  if (response.status === 404 || response.status === 409) return undefined;
  throw new Error(`${host.name}: ${method} ${path}: ${new TextDecoder().decode(bytes)}`);
}

async function json<T>(...args: Parameters<typeof request>): Promise<T | undefined> {
  const bytes = await request(...args);
  return bytes && JSON.parse(new TextDecoder().decode(bytes));
}

export async function containersOf(
  hosts: readonly HomeHost[],
  project: string,
): Promise<Container[]> {
  const filters = encodeURIComponent(JSON.stringify({ label: [`${PROJECT_LABEL}=${project}`] }));
  const inspect = async (host: HomeHost, id: string): Promise<Container[]> => {
    const found = await json<Inspected>(host, "GET", `/containers/${id}/json`);
    if (!found) return [];
    const { Config: { Labels }, State: { Status, StartedAt } } = found;
    return [{
      ...{ host, id, service: Labels[SERVICE_LABEL] as Service, state: Status, inspection: found },
      task: Labels["com.docker.swarm.task.id"],
      start: StartedAt.startsWith("0001") ? undefined : `${id} ${StartedAt}`,
    }];
  };
  const all = await Promise.all(hosts.map(async (host) => {
    const path = `/containers/json?all=1&filters=${filters}`;
    const listed = await json<{ Id: string }[]>(host, "GET", path) ?? [];
    return await Promise.all(listed.map(({ Id }) => inspect(host, Id)));
  }));
  return all.flat(2);
}

/** Runs a shell script in a container. Returns its output, or undefined if it does not run. */
export async function execIn({ host, id }: Container, script: string): Promise<string | undefined> {
  const exec = await json<{ Id: string }>(host, "POST", `/containers/${id}/exec`, {
    ...{ Cmd: ["sh", "-c", script], AttachStdout: true },
  });
  const output = exec && await request(host, "POST", `/exec/${exec.Id}/start`, {});
  if (!output) return undefined;
  const frames = await Array.fromAsync(readLogFrames(ReadableStream.from([output])));
  return frames.map(({ payload }) => new TextDecoder().decode(payload)).join("");
}
