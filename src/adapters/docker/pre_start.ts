/**
 * Runs a compose file's `pre_start` steps between the creation and the start of a task's container.
 * Each step is a container with the task's mounts, variables and addresses.
 */
import { type PreStart, settingsOf } from "../../model/containers/container_settings.ts";
import { type Task, taskName } from "../../model/tasks/task.ts";
import type { TemplateNode } from "../../model/tasks/task_template.ts";
import { type ContainerNetworks, endpointSettings } from "./container_networks.ts";
import { containerRequest } from "./container_request.ts";
import { hookText, textFrom } from "./container_text.ts";
import {
  type EngineApi,
  engineCall,
  engineFind,
  engineGet,
  engineJson,
  tolerateGone,
} from "./engine.ts";
import type { Images } from "./images.ts";
import type { Inspection } from "./inspection.ts";
import { lastWords } from "./run_in_container.ts";
import { grantedSettings } from "./setting_request.ts";

interface Parts {
  readonly engine: EngineApi;
  readonly images: Pick<Images, "ensure">;
  readonly node: () => TemplateNode;
  readonly networks: (task: Task, signal: AbortSignal) => Promise<ContainerNetworks>;
}

type Json = Record<string, unknown>;
type Created = Inspection & { readonly Image: string; readonly HostConfig: Json };

/** The task's settings that also hold for a step. */
const INHERITED = ["NetworkMode", "Dns", "DnsSearch", "DnsOptions", "ExtraHosts", "Runtime"];
const LOG = { Type: "json-file", Config: { "max-size": "1m" } };
const MAX_SHOWN_CHARS = 300;

const stepName = (task: Task, i: number): string =>
  encodeURIComponent(`${taskName(task)}.pre-start-${i + 1}`);

/**
 * Runs the steps in order. Their containers stay until the last one has ended, so an agent that
 * starts again continues with the step that runs.
 * @throws Error at the first step that fails
 */
export async function runPreStart(
  parts: Parts,
  { task, container, say }: {
    readonly task: Task;
    readonly container: string;
    /** Gets the output of each step, without secrets. */
    readonly say: (text: string) => void;
  },
  signal: AbortSignal,
): Promise<void> {
  const { engine } = parts;
  for (const [i, step] of (grantedSettings(task).pre_start ?? []).entries()) {
    if (task.SkipsSteps && !step.per_replica) continue;
    const own = await engineGet<Created>(engine, `/containers/${container}/json`, signal);
    const path = `/containers/${stepName(task, i)}`;
    let found = await engineFind<Inspection>(engine, `${path}/json`, signal);
    if (found?.State.Status === "created") found = void await remove(engine, path, signal);
    if (!found) {
      await create(parts, { task, own, step, name: stepName(task, i) }, signal);
      signal.throwIfAborted();
      await engineCall(engine, "POST", `${path}/start`);
    }
    const { StatusCode: code } = await engineJson<{ StatusCode: number }>(
      engine,
      "POST",
      `${path}/wait`,
      { signal },
    );
    const log = await engine.request("GET", `${path}/logs?stdout=1&stderr=1&tail=20`, { signal });
    const words = await lastWords(log);
    say(hookText(own, words, step));
    if (code === 0) continue;
    const more = Object.values(step.environment ?? {});
    const output = textFrom(own, words, { maxChars: MAX_SHOWN_CHARS, more });
    await endPreStart(engine, task, 0, signal);
    throw new Error(`pre_start hook ${i + 1} exited with code ${code}${output && `: ${output}`}`);
  }
  await endPreStart(engine, task, 0, signal);
}

/** Stops and removes the containers of a task's steps. */
export async function endPreStart(
  engine: EngineApi,
  task: Task,
  graceMs: number,
  signal: AbortSignal,
): Promise<void> {
  for (const i of (settingsOf(task.Spec.ContainerSpec).pre_start ?? []).keys()) {
    const path = `/containers/${stepName(task, i)}`;
    const stop = `${path}/stop?t=${Math.floor(graceMs / 1000)}`;
    if (graceMs > 0) await tolerateGone(engineCall(engine, "POST", stop, { signal }));
    await remove(engine, path, signal);
  }
}

/** The engine keeps the volumes of the task's container, which still exists. */
const remove = (engine: EngineApi, path: string, signal: AbortSignal): Promise<void> =>
  tolerateGone(engineCall(engine, "DELETE", `${path}?force=true&v=true`, { signal }));

async function create(
  { engine, images, node, networks }: Parts,
  { task, own, step, name }: { task: Task; own: Created; step: PreStart; name: string },
  signal: AbortSignal,
): Promise<void> {
  // The task's login is for its own image's registry.
  const Image = step.image ? await images.ensure(step.image, undefined, signal) : own.Image;
  const joined = await networks(task, signal);
  const { Env = [], NetworkingConfig } = containerRequest(task, node(), [], joined);
  const variables = Object.entries(step.environment ?? {}).map((pair) => pair.join("="));
  const body = {
    ...{ Image, User: step.user, WorkingDir: step.working_dir, NetworkingConfig },
    ...(step.command.length > 0 && { Cmd: step.command }),
    Env: [...Env as string[], ...variables],
    Healthcheck: { Test: ["NONE"] },
    HostConfig: {
      ...Object.fromEntries(INHERITED.map((key) => [key, own.HostConfig[key]])),
      ...{ VolumesFrom: [own.Id], Privileged: step.privileged, LogConfig: LOG },
    },
  };
  const { Id: Container } = await engineJson<{ Id: string }>(
    engine,
    "POST",
    `/containers/create?name=${name}`,
    { body },
  );
  for (const endpoint of joined.endpoints.slice(1)) {
    await engineCall(engine, "POST", `/networks/${encodeURIComponent(endpoint.network)}/connect`, {
      body: { Container, EndpointConfig: endpointSettings(endpoint) },
    });
  }
}
