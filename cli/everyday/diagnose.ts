import type { ApiService, ApiTask } from "@/src/client/api_types.ts";
import { type ApiClient, ApiError } from "@/src/client/client.ts";
import { FleetError } from "@/src/base/errors.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { naturalCompare } from "../render/natural_sort.ts";
import { folderApp } from "./folder_app.ts";
import { filtersText, segment } from "@/src/client/query.ts";
import { Blocks } from "../render/blocks.ts";
import { readLogFrames } from "@/src/base/log_frames.ts";
import { type Names, renderTasks } from "../render/tasks.ts";
import { parseUint } from "../spec/values.ts";
import { fetchNames } from "../tasks.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { withoutValue } from "@/src/model/access/hidden_values.ts";
import { chosenServices } from "./services.ts";
import { portTexts } from "@/src/model/ports/port_texts.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";
import { errorWithRestarts } from "@/src/model/tasks/task_restarts.ts";
import { show } from "../show.ts";
import { healthCheckLines } from "@/src/model/containers/output_lines.ts";

const DEFAULT_LINES = 20;
/** Stands between the reports on the services of an app. */
const SEPARATOR = "-".repeat(40);

interface ContainerJson {
  readonly State?: {
    readonly Status?: string;
    readonly ExitCode?: number;
    readonly OOMKilled?: boolean;
    readonly Health?: {
      readonly Status?: string;
      readonly Log?: readonly { readonly ExitCode?: number; readonly Output?: string }[] | null;
    };
  };
}

export const verb = defineVerb({
  define: (command) =>
    addJsonFlag(command).argument("[name]", "An app or a service (default this folder's app)")
      .value("-n, --lines <uint>", `Show this many log lines (default ${DEFAULT_LINES})`, parseUint)
      .addHelpText(
        "after",
        "\nShows for each service the tasks and why they ended, the last health check, the\n" +
          "names of the variables, ports, and the end of the log.",
      )
      .examples("fleet diagnose shop", "fleet diagnose shop_web", "fleet diagnose"),
  async run(context, [reference], { lines = DEFAULT_LINES, format }) {
    const services = await servicesOf(context, reference);
    const filters = filtersText([], { service: services.map(({ ID }) => ID) });
    const [allTasks, names] = await Promise.all([
      context.client.get<ApiTask[]>("/tasks", { query: { filters } }),
      fetchNames(context.client),
    ]);
    for (const [index, service] of services.entries()) {
      if (index > 0 && format !== "json") context.print(`\n${SEPARATOR}\n`);
      const tasks = allTasks.filter(({ ServiceID }) => ServiceID === service.ID);
      await diagnose(context, { service, tasks, names }, lines, format);
    }
  },
});

/**
 * The service of that very name, or else the services of that app, or else the service that a short
 * name, an id or a pattern stands for.
 * @throws FleetError not-found
 */
async function servicesOf(
  context: VerbContext,
  reference: string | undefined,
): Promise<ApiService[]> {
  const name = reference ?? await folderApp(context, "name an app or a service");
  const all = await context.client.get<ApiService[]>("/services");
  const ofApp = all.filter(({ Spec }) => Spec.Labels?.[STACK_LABEL] === name)
    .sort((a, b) => naturalCompare(a.Spec.Name ?? "", b.Spec.Name ?? ""));
  const isService = reference !== undefined && all.some(({ Spec }) => Spec.Name === name);
  if (ofApp.length > 0 && !isService) return ofApp;
  if (reference !== undefined) return await chosenServices(context, [reference], false);
  throw new FleetError("not-found", `project ${name} does not run: start it with fleet up`);
}

interface Subject {
  readonly service: ApiService;
  readonly tasks: readonly ApiTask[];
  readonly names: Names;
}

async function diagnose(
  context: VerbContext,
  { service, tasks, names }: Subject,
  lines: number,
  format: string | undefined,
): Promise<void> {
  const { client, env, print } = context;
  const { Spec, Endpoint } = service;
  const ports = portTexts(Endpoint?.Ports, Spec);
  if (format === "json") {
    return printJson(context, {
      Service: Spec.Name,
      Image: Spec.TaskTemplate?.ContainerSpec?.Image,
      Update: service.UpdateStatus?.Message,
      Ports: ports,
      Environment: (Spec.TaskTemplate?.ContainerSpec?.Env ?? []).map(withoutValue),
      Tasks: tasks.map(({ ID, Slot, NodeID = "", DesiredState, Status }) => ({
        ID,
        Slot,
        Node: names.node(NodeID),
        DesiredState,
        Status,
      })),
      Reasons: reasonsOf(tasks).map((reason) => reason.trim()),
      Health: (await health(client, tasks)).filter(Boolean),
      LastLines: lines > 0 ? await lastLines(context, service, lines) : [],
    });
  }
  const summary = new Blocks().line("Service", Spec.Name)
    .line("Image", Spec.TaskTemplate?.ContainerSpec?.Image)
    .line("Update", service.UpdateStatus?.Message)
    .line("Ports", ports.join(", "))
    .block("Environment", (block) => {
      for (const entry of Spec.TaskTemplate?.ContainerSpec?.Env ?? []) {
        block.text(withoutValue(entry));
      }
    });
  env.stdout.write(`${summary}\nTasks\n`);
  show(env, renderTasks(tasks, names, env.now(), { noTrunc: false }));
  const reasons = reasonsOf(tasks);
  if (reasons.length > 0) env.stdout.write(`\nReasons\n${reasons.join("")}`);
  for (const line of await health(client, tasks)) print(line);
  if (lines > 0) {
    const indent = Spec.TaskTemplate?.ContainerSpec?.TTY ? "" : "  ";
    const last = await lastLines(context, service, lines);
    env.stdout.write(`\nLast lines\n${last.map((line) => indent + line).join("")}`);
  }
}

/** The tasks' error messages, untruncated and without duplicates, newest first. */
function reasonsOf(tasks: readonly ApiTask[]): string[] {
  const sorted = tasks.toSorted((a, b) => a.CreatedAt < b.CreatedAt ? 1 : -1);
  const reasons = sorted.flatMap(({ Status }) => (Status && errorWithRestarts(Status)) || []);
  return [...new Set(reasons)].map((reason) => `  ${reason}\n`);
}

/**
 * Reports out-of-memory kills and the last health check of each container that should be running.
 */
async function health(client: ApiClient, tasks: readonly ApiTask[]): Promise<string[]> {
  const found: string[] = [];
  for (const { Status, DesiredState } of tasks) {
    const id = Status?.ContainerStatus?.ContainerID;
    if (!id || DesiredState !== "running") continue;
    try {
      const { State } = await client.get<ContainerJson>(`/containers/${segment(id)}/json`);
      if (State?.OOMKilled) found.push(`Container ${id.slice(0, 12)} ran out of memory.`);
      const last = State?.Health?.Log?.at(-1);
      if (!State?.Health || !last) continue;
      found.push(
        "",
        `Health of ${
          id.slice(0, 12)
        }: ${State.Health.Status}, last check ended with ${last.ExitCode}`,
        ...healthCheckLines(last.Output ?? "").map((line) => `  ${line}`),
      );
    } catch (error) {
      // The container has gone meanwhile or its node does not answer: there is no health to show.
      if (!(error instanceof ApiError)) throw error;
    }
  }
  return found;
}

async function lastLines(
  { client, env }: VerbContext,
  service: ApiService,
  lines: number,
): Promise<string[]> {
  // `tail` applies to each task, so the combined log is cut to `lines` again below.
  const query = { stdout: true, stderr: true, tail: lines };
  const response = await client.request("GET", `/services/${segment(service.ID)}/logs`, { query });
  if (!response.body) return [];
  if (service.Spec.TaskTemplate?.ContainerSpec?.TTY) {
    const text = (await response.text()).split(/(?<=\n)/);
    return text.slice(-lines);
  }
  const decoder = new TextDecoder();
  const last: string[] = [];
  for await (const { stream, payload } of readLogFrames(response.body)) {
    const text = decoder.decode(payload).trimEnd();
    if (stream === "error") env.stderr.write(`${text}\n`);
    else last.push(`${text}\n`);
    if (last.length > lines) last.shift();
  }
  return last;
}
