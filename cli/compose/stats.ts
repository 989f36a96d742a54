import { kindOf } from "@/src/base/errors.ts";
import type { ApiClient } from "@/src/client/client.ts";
import {
  readDockerConfig,
  textOf,
} from "@/src/features/stacks/docker_config/docker_config.client.ts";
import { interruptible } from "../interruptible.ts";
import { renderList } from "../render/list.ts";
import { bytesText, shortId } from "../render/text.ts";
import { defineVerb } from "../verb.ts";
import { type Container, isRunning } from "./containers.ts";
import { openProject } from "./project.ts";
import { watch } from "./watch.ts";
import { type ContainerStats, memoryOf } from "@/src/model/containers/container_stats.ts";
import { show } from "../show.ts";

const SHAPE = {
  headers: {
    ...{ ID: "CONTAINER ID", Container: "CONTAINER", Name: "NAME", CPUPerc: "CPU %" },
    ...{ MemUsage: "MEM USAGE / LIMIT", MemPerc: "MEM %", NetIO: "NET I/O", BlockIO: "BLOCK I/O" },
    PIDs: "PIDS",
  },
  columns: ["ID", "Name", "CPUPerc", "MemUsage", "MemPerc", "NetIO", "BlockIO", "PIDs"],
};
const CLEAR_SCREEN = "\x1b[2J\x1b[H";

interface CpuSample {
  readonly cpu_usage?: { readonly total_usage?: number };
  readonly system_cpu_usage?: number;
  readonly online_cpus?: number;
}

interface Sample {
  readonly cpu_stats?: CpuSample;
  readonly precpu_stats?: CpuSample;
  readonly memory_stats?: ContainerStats["memory_stats"] & { readonly limit?: number };
  readonly networks?: Record<string, { rx_bytes: number; tx_bytes: number }>;
  readonly blkio_stats?: { io_service_bytes_recursive?: { op: string; value: number }[] | null };
  readonly pids_stats?: { readonly current?: number };
}

const ENDED: Sample = {};

export const verb = defineVerb({
  define: (command) =>
    command.argument("[service...]", "Only these services")
      .flag("-a, --all", "Include containers that do not run")
      .value("--format <string>", "table, 'table TEMPLATE', json, yaml, or a Go template")
      .flag("--no-stream", "Print one sample and end")
      .flag("--no-trunc", "Show ids in full")
      .examples("fleet compose stats", "fleet compose stats --no-stream --format json db"),
  async run(context, keys, flags) {
    const { client, env } = context;
    const project = await openProject(context, keys, { namesOnly: true });
    const format = flags.format ?? textOf(await readDockerConfig(env), "statsFormat") ?? "";
    await interruptible(env, (signal) =>
      watch(context, project, async ({ containers }) => {
        const rows = await Promise.all(
          containers.filter((one) => flags.all || isRunning(one)).map(async (one) => ({
            ...{ ID: flags.noTrunc ? one.id : shortId(one.id), Container: one.id, Name: one.name },
            ...figuresOf(await sampleOf(client, one, signal)),
          })),
        );
        if (!flags.noStream && env.stdout.isTTY) env.stdout.draw?.(CLEAR_SCREEN);
        env.endWithReader?.();
        show(env, renderList(SHAPE, rows, { format }));
        return flags.noStream || undefined;
      }, { signal }));
  },
});

/** The engine answers after a second, in which it measures the processor's use. */
async function sampleOf(
  client: ApiClient,
  container: Container,
  signal: AbortSignal,
): Promise<Sample> {
  if (!isRunning(container)) return ENDED;
  const query = { stream: false };
  return await client.get<Sample>(`/containers/${container.id}/stats`, { query, signal })
    .catch((error) => {
      if (kindOf(error) === "not-found") return ENDED;
      throw error;
    });
}

function figuresOf(sample: Sample) {
  const { cpu_stats: now = {}, precpu_stats: before = {} } = sample;
  // A running container always uses memory, so 0 means that the kernel does not count it.
  const used = sample === ENDED ? 0 : memoryOf(sample) || undefined;
  const limit = sample.memory_stats?.limit ?? 0;
  const percent = (part: number, whole: number) =>
    `${(whole > 0 ? 100 * part / whole : 0).toFixed(2)}%`;
  const sum = (values: readonly number[]) => bytesText(values.reduce((a, b) => a + b, 0));
  const links = Object.values(sample.networks ?? {});
  const blocks = (kind: string) =>
    sum(
      (sample.blkio_stats?.io_service_bytes_recursive ?? [])
        .filter(({ op }) => op.toLowerCase() === kind).map(({ value }) => value),
    );
  return {
    CPUPerc: percent(
      ((now.cpu_usage?.total_usage ?? 0) - (before.cpu_usage?.total_usage ?? 0)) *
        (now.online_cpus ?? 1),
      (now.system_cpu_usage ?? 0) - (before.system_cpu_usage ?? 0),
    ),
    MemUsage: used === undefined ? "unknown" : `${bytesText(used)} / ${bytesText(limit)}`,
    MemPerc: used === undefined ? "unknown" : percent(used, limit),
    NetIO: `${sum(links.map((one) => one.rx_bytes))} / ${sum(links.map((one) => one.tx_bytes))}`,
    BlockIO: `${blocks("read")} / ${blocks("write")}`,
    PIDs: String(sample.pids_stats?.current ?? 0),
  };
}
