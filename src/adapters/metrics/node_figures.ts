import type { Counter, Registry } from "prom-client";
import type { Balancing } from "../../core/network/balancing/balancing.ts";
import { metricsIn } from "./registry.ts";

/** The data that an agent supplies for its metrics. */
export interface AgentFacts {
  readonly networks: {
    readonly networks: number;
    readonly drift: number;
    readonly audits: number;
    readonly problems: Readonly<Record<string, string>>;
    /** The load balancer in use; missing until the first check. */
    readonly mesh?: string;
    readonly balancing: Balancing;
  };
  readonly dns: Readonly<Record<string, number>>;
}

/**
 * Registers metrics of this node's agent: its networks and its name server. Call the returned
 * function to update them.
 */
export function registerAgentFigures(
  registry: Registry,
  facts: () => AgentFacts | undefined,
): () => void {
  const { gauge, counter } = metricsIn(registry);
  const networks = gauge("networks", "Overlay networks that this node has.");
  const problems = gauge("network_problems", "Overlay networks that cannot be used here.");
  const drift = following(
    counter(
      "network_drift_repaired_total",
      "Differences between the kernel and the desired state that were repaired.",
    ),
  );
  const audits = following(
    counter("network_audits_total", "Checks whether other programs have changed the networks."),
  );
  const dns = following(
    counter(
      "dns_queries_total",
      "Questions to the name server of this node's containers, by result.",
      ["result"],
    ),
  );
  const mesh = meshFigures(registry);
  return () => {
    const found = facts();
    mesh(found?.networks);
    networks.set(found?.networks.networks ?? 0);
    problems.set(Object.keys(found?.networks.problems ?? {}).length);
    if (!found) return;
    drift(found.networks.drift);
    audits(found.networks.audits);
    for (const [result, count] of Object.entries(found.dns)) {
      if (result !== "queries") dns(count, { result });
    }
  };
}

/**
 * Registers metrics of the routing mesh: the load balancer in use, its virtual servers, and its
 * real servers by weight. Call the returned function to update them.
 */
function meshFigures(registry: Registry): (networks: AgentFacts["networks"] | undefined) => void {
  const { gauge } = metricsIn(registry);
  const backend = gauge("mesh_backend", "1 for the load balancer that this node uses.", [
    "backend",
  ]);
  const servers = gauge(
    "mesh_virtual_servers",
    "Addresses of services and published ports that this node balances.",
    ["kind"],
  );
  const empty = gauge(
    "mesh_virtual_servers_empty",
    "Balanced addresses and ports without a task that serves.",
    ["kind"],
  );
  const reals = gauge(
    "mesh_real_servers",
    "Tasks behind balanced addresses and ports, by weight: 1 gets new connections, 0 only keeps those that it has.",
    ["kind", "weight"],
  );
  return (networks) => {
    for (const each of [backend, servers, empty, reals]) each.reset();
    if (!networks) return;
    if (networks.mesh) backend.set({ backend: networks.mesh }, 1);
    for (const [plural, kind] of [["services", "service"], ["ports", "port"]] as const) {
      const counted = networks.balancing[plural];
      servers.set({ kind }, counted.servers);
      empty.set({ kind }, counted.empty);
      reals.set({ kind, weight: "1" }, counted.serving);
      reals.set({ kind, weight: "0" }, counted.draining);
    }
  };
}

/** A counter that mirrors an external count, but keeps rising when that count is reset to 0. */
function following(counter: Counter): (count: number, labels?: Record<string, string>) => void {
  const last = new Map<string, number>();
  return (count, labels = {}) => {
    const key = JSON.stringify(labels);
    const before = last.get(key) ?? 0;
    counter.inc(labels, count >= before ? count - before : count);
    last.set(key, count);
  };
}

/**
 * Registers the size of this node's databases on disk, including write-ahead logs. Call the
 * returned function to update it.
 */
export function registerDatabaseFigures(
  registry: Registry,
  paths: Readonly<Record<string, string>>,
): () => void {
  const bytes = metricsIn(registry).gauge(
    "database_bytes",
    "Size on disk: raft is a manager's log with its snapshots, worker the tasks of this node.",
    ["database"],
  );
  return () => {
    bytes.reset();
    for (const [database, path] of Object.entries(paths)) {
      const size = sizeOf(path) + sizeOf(`${path}-wal`);
      if (size > 0) bytes.set({ database }, size);
    }
  };
}

function sizeOf(path: string): number {
  try {
    return Deno.statSync(path).size;
  } catch {
    return 0;
  }
}

/**
 * Registers the conventional process metrics and the build's version. Call the returned function to
 * update them.
 */
export function registerProcessFigures(
  registry: Registry,
  build: { readonly version: string; readonly commit: string; readonly denoVersion: string },
): () => void {
  const { gauge, counter } = metricsIn(registry, "");
  const memory = gauge("process_resident_memory_bytes", "Resident memory size in bytes.");
  const heap = gauge("process_heap_bytes", "Heap of the JavaScript engine in bytes.");
  const files = gauge("process_open_fds", "Number of open file descriptors.");
  const started = gauge("process_start_time_seconds", "Start time of the process since 1970.");
  started.set(Math.round(Date.now() - performance.now()) / 1000);
  const cpu = following(
    counter("process_cpu_seconds_total", "Total user and system CPU time spent in seconds."),
  );
  metricsIn(registry).gauge("build_info", "Always 1; the labels describe the running program.", [
    "version",
    "commit",
    "deno",
  ]).set({ version: build.version, commit: build.commit, deno: build.denoVersion }, 1);
  return () => {
    const { rss, heapUsed } = Deno.memoryUsage();
    memory.set(rss);
    heap.set(heapUsed);
    files.set([...Deno.readDirSync("/proc/self/fd")].length);
    cpu(processorSeconds());
  };
}

/**
 * This process's CPU time in seconds. Linux reports it in hundredths of a second, in fields 14 and
 * 15 of `/proc/self/stat` (see proc(5)).
 */
function processorSeconds(): number {
  const stat = Deno.readTextFileSync("/proc/self/stat");
  // The second field, the program's name, can contain spaces.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) / 100;
}
