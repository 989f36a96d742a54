import { humanDuration } from "@/src/base/duration.ts";
import { FleetError } from "@/src/base/errors.ts";
import { projectLabels } from "@/src/model/stacks/compose_labels.ts";
import { originalOf } from "@/src/model/services/one_off.ts";
import { poorHealth } from "@/src/model/tasks/task_health.ts";
import { addFormatFlags } from "../list_flags.ts";
import {
  readDockerConfig,
  textOf,
} from "@/src/features/stacks/docker_config/docker_config.client.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { ago, ellipsis, labelsText, shortId } from "../render/text.ts";
import { choice } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";
import { type Container, containersOf, isRunning, oneOffsOf, writtenImage } from "./containers.ts";
import type { EngineFacts } from "@/src/features/stacks/overview/project_state.model.ts";
import { exposedOnly, portsText, publishersOf } from "./ports.ts";
import { openProject } from "./project.ts";
import { show } from "../show.ts";

const SHAPE = {
  headers: {
    ...{ ID: "CONTAINER ID", Name: "NAME", Names: "NAMES", Image: "IMAGE", Command: "COMMAND" },
    ...{ Project: "PROJECT", Service: "SERVICE", CreatedAt: "CREATED AT", RunningFor: "CREATED" },
    ...{ State: "STATE", Status: "STATUS", Health: "HEALTH", ExitCode: "EXIT CODE" },
    ...{ Ports: "PORTS", Publishers: "PUBLISHERS", Labels: "LABELS", Mounts: "MOUNTS" },
    ...{ Networks: "NETWORKS", Node: "NODE", Task: "TASK" },
  },
  columns: ["Name", "Image", "Command", "Service", "RunningFor", "Status", "Ports", "Node"],
  minor: ["Command", "RunningFor", "Image", "Service"],
} satisfies ListShape;

const parseState = choice(
  "created",
  "dead",
  "exited",
  "paused",
  "removing",
  "restarting",
  "running",
);

function parseFilter(text: string) {
  if (text.startsWith("status=")) return parseState(text.slice("status=".length));
  throw new FleetError("invalid", "write it as status=running");
}

export const verb = defineVerb({
  define: (command) =>
    addFormatFlags(command.argument("[service...]", "Only these services"))
      .flag("-a, --all", "Include containers that do not run, and those of run")
      .list("--filter <filter>", "The same as --status, written as status=running", parseFilter)
      .flag("--no-trunc", "Show ids and commands in full")
      .flag("--orphans", "Include services that are not in the file (default true)")
      .flag("--services", "Print the names of the services only")
      .list("--status <word>", "Show containers in this state only", parseState)
      .examples("fleet compose ps", "fleet compose ps --all --format json db"),
  async run(context, keys, flags) {
    const { env, print } = context;
    const project = await openProject(context, keys, { namesOnly: true, inspect: true });
    const chosen = keys.length > 0 || flags.orphans === false ? project.services : project.deployed;
    const services = [...chosen, ...flags.all ? oneOffsOf(project, keys) : []];
    const asked: string[] = [...flags.status ?? [], ...flags.filter ?? []];
    const states = asked.length > 0 || flags.all ? asked : ["running", "restarting", "paused"];
    const { engines, nodeName } = project;
    const containers = containersOf({ ...project, services })
      .map((one) => ({
        ...one,
        shown: isRunning(one) && engines.get(one.id)?.IsPaused ? "paused" : one.state,
        key: originalOf(one.service.Spec.Labels)?.slice(project.name.length + 1) ?? one.key,
      }))
      .filter(({ shown }) => states.length === 0 || states.includes(shown));
    if (flags.quiet || flags.services) {
      const words = containers.map(({ id, key }) => flags.quiet ? id : key).filter(Boolean);
      return new Set(words).forEach((word) => print(word));
    }
    const rows = containers.map((one) => ({
      ...rowOf(
        one,
        isRunning(one) ? engines.get(one.id) : undefined,
        env.now(),
        flags.noTrunc === true,
      ),
      ...{ State: one.shown, Project: project.name, Node: nodeName(one.task?.NodeID ?? "") },
    }));
    const format = flags.format ?? textOf(await readDockerConfig(env), "psFormat") ?? "";
    show(env, renderList(SHAPE, rows, { format, noTrunc: flags.noTrunc === true }));
  },
});

function rowOf(
  container: Container,
  engine: EngineFacts | undefined,
  nowMs: number,
  isWhole: boolean,
) {
  const { key, name, id, state, exitCode, task, service } = container;
  const { Command = [], Args = [], Labels, Mounts = [] } =
    (task?.Spec ?? service.Spec.TaskTemplate)?.ContainerSpec ?? {};
  const command = (engine?.Command.length ? engine.Command : [...Command, ...Args]).join(" ");
  const created = task?.CreatedAt ?? service.CreatedAt;
  const published = publishersOf(container);
  const Publishers = [...exposedOnly(engine?.ExposedPorts ?? [], published), ...published];
  const isPaused = engine?.IsPaused === true;
  const Health = isPaused ? "" : engine?.Health ?? healthOf(container);
  type Shown = { readonly Network?: { readonly Spec?: { Name?: string; Ingress?: boolean } } };
  const networks = (task?.NetworksAttachments as readonly Shown[] | undefined ?? [])
    .flatMap(({ Network }) => Network?.Spec?.Ingress ? [] : Network?.Spec?.Name ?? []);
  return {
    ID: isWhole ? id : shortId(id),
    ...{ Name: name, Names: name, Service: key, Image: writtenImage(container) },
    Command: JSON.stringify(isWhole ? command : ellipsis(command, 20)),
    CreatedAt: `${created.slice(0, 19).replace("T", " ")} +0000 UTC`,
    RunningFor: ago(created, nowMs),
    ...{ Status: statusText(container, isPaused ? "Paused" : Health, nowMs), Health },
    ExitCode: state === "running" ? 0 : exitCode,
    ...{
      Ports: portsText(Publishers),
      Publishers,
      Labels: labelsText({
        ...Labels,
        ...projectLabels(service.Spec.Name ?? "", service.Spec.Labels),
      }),
    },
    Mounts: Mounts.flatMap(({ Source }) => Source || []).join(","),
    Networks: networks.join(","),
    Task: task?.ID ?? "",
  };
}

/** A task's status does not tell a passed check of its image from no check. */
function healthOf({ state, task }: Container): string {
  if (state !== "running" || !task) return "";
  const check = task.Spec.ContainerSpec?.Healthcheck;
  return poorHealth(task.Status) ?? (check && check.Test?.[0] !== "NONE" ? "healthy" : "");
}

function statusText({ state, exitCode, task }: Container, health: string, nowMs: number): string {
  if (!task) return state === "created" ? "Created" : "Exited (stopped)";
  const { Timestamp = "", Err } = task.Status;
  if (state === "created") return Err ? `Created (${Err})` : "Created";
  if (state !== "running") {
    return `${state === "exited" ? "Exited" : "Restarting"} (${exitCode}) ${ago(Timestamp, nowMs)}`;
  }
  const up = `Up ${humanDuration(Math.max(0, nowMs - Date.parse(Timestamp)))}`;
  return health ? `${up} (${health === "starting" ? "health: starting" : health})` : up;
}
