import { unixHttpClient } from "@/src/base/outgoing.ts";
import { until } from "@/src/adapters/lab_hosts/process.ts";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { FleetLab } from "../lab/support/fleet_lab.ts";
import { percentile, printTable } from "./figures.ts";

const SERVICES = 1_000;
const REPLICAS = 10;
const REQUESTS = 100;
const WARM_UP = 3;
/** Number of services that are created concurrently. */
const IN_FLIGHT = 8;
const ROUTES = ["/v1.41/services", "/v1.41/tasks", "/v1.41/nodes"];
/**
 * A placement constraint that no node meets. It keeps all 10,000 tasks pending, both in fleet and
 * in Docker Swarm.
 */
const NOWHERE = "node.labels.nowhere==yes";

/** One of the two compared systems, with the processes that keep its cluster state in memory. */
interface Side {
  readonly name: string;
  readonly socket: string;
  readonly pid: number;
}

/**
 * Measures how long a manager takes to list 1,000 services and 10,000 tasks, up to the last byte,
 * and how much memory it uses. fleet runs on one host. Docker Swarm, which is part of dockerd, runs
 * on another. Both have the same objects, and requests alternate between the two systems.
 */
export async function run(): Promise<void> {
  const lab = await FleetLab.up("bench", 2);
  try {
    const [first, second] = lab.lab.hosts;
    await lab.fleet("h1", "init", "--advertise-addr", first!.address);
    const { code, stderr } = await second!.docker([
      ...["swarm", "init", "--advertise-addr", second!.address],
    ]);
    if (code !== 0) throw new Error(stderr);
    const sides: readonly Side[] = [
      side("fleet", first!, first!.layout.fleetSocket, "agent"),
      side("dockerd", second!, second!.layout.engineSocket, "dockerd"),
    ];
    const before = sides.map(({ pid }) => rssMiB(pid));
    for (const { name, socket } of sides) {
      const at = performance.now();
      await fill(socket);
      console.log(`${name}: filled in ${((performance.now() - at) / 1000).toFixed(1)} s`);
    }
    const clients = sides.map(({ socket }) => unixHttpClient(socket));
    const rows = [[
      "GET",
      ...sides.flatMap(({ name }) => [`${name} p50`, "p99", "bytes"]),
      "p50 ratio",
    ]];
    for (const route of ROUTES) {
      const times: number[][] = sides.map(() => []);
      const sizes: number[] = sides.map(() => 0);
      for (let n = -WARM_UP; n < REQUESTS; n++) {
        for (const i of sides.keys()) {
          const at = performance.now();
          sizes[i] = await list(clients[i]!, route);
          if (n >= 0) times[i]!.push(performance.now() - at);
        }
      }
      rows.push([
        route,
        ...times.flatMap((all, i) => [
          `${percentile(all, 0.5).toFixed(1)} ms`,
          `${percentile(all, 0.99).toFixed(1)} ms`,
          `${sizes[i]}`,
        ]),
        (percentile(times[0]!, 0.5) / percentile(times[1]!, 0.5)).toFixed(2),
      ]);
    }
    for (const client of clients) client.close();
    printTable(rows);
    for (const [i, { name, pid }] of sides.entries()) {
      const now = rssMiB(pid);
      const peak = Number(/VmHWM:\s+(\d+)/.exec(status(pid))?.[1]) / 1024;
      console.log(
        `${name}: RSS ${now.toFixed(0)} MiB, ${
          (now - before[i]!).toFixed(0)
        } MiB more than empty, peak ${peak.toFixed(0)} MiB`,
      );
    }
  } finally {
    await lab.lab.hosts[1]?.docker(["swarm", "leave", "--force"]);
    await lab.down();
  }
}

function side(name: string, host: LabHost, socket: string, process: "agent" | "dockerd"): Side {
  const pid = host.pid(process);
  if (pid === undefined) throw new Error(`${name} does not run`);
  return { name, socket, pid };
}

/** Creates all services. Resolves once all their tasks exist and are pending. */
async function fill(socket: string): Promise<void> {
  const client = unixHttpClient(socket);
  const call = async (path: string, body?: unknown): Promise<unknown> => {
    const response = await fetch(`http://127.0.0.1${path}`, {
      client,
      ...(body === undefined ? {} : {
        method: "POST",
        body: JSON.stringify(body),
        headers: { "content-type": "application/json" },
      }),
    } as RequestInit);
    const text = await response.text();
    if (!response.ok) throw new Error(`${path}: ${response.status} ${text}`);
    return JSON.parse(text);
  };
  let next = 0;
  try {
    await Promise.all(Array.from({ length: IN_FLIGHT }, async () => {
      while (next < SERVICES) {
        // No registry is needed: from API 1.30 on, image digests are resolved by the client, not by
        // the manager.
        await call("/v1.41/services/create", service(next++));
      }
    }));
    await until(
      "all tasks wait",
      async () => {
        const tasks = await call("/v1.41/tasks") as { Status: { State: string; Err?: string } }[];
        return tasks.length === SERVICES * REPLICAS &&
          tasks.every(({ Status }) => Status.State === "pending" && Status.Err);
      },
      300_000,
      2_000,
    );
  } finally {
    client.close();
  }
}

function service(n: number): unknown {
  return {
    Name: `service-${n}`,
    Labels: { "com.docker.stack.namespace": `stack-${n % 50}` },
    TaskTemplate: {
      ContainerSpec: { Image: "busybox:latest", Args: ["sleep", "1000"], Env: [`NUMBER=${n}`] },
      Placement: { Constraints: [NOWHERE] },
    },
    Mode: { Replicated: { Replicas: REPLICAS } },
  };
}

/** Requests a list route and returns the size of the response in bytes. */
async function list(client: Deno.HttpClient, route: string): Promise<number> {
  const response = await fetch(`http://127.0.0.1${route}`, { client } as RequestInit);
  if (!response.ok) throw new Error(`${route}: ${response.status}`);
  return (await response.arrayBuffer()).byteLength;
}

const status = (pid: number): string => Deno.readTextFileSync(`/proc/${pid}/status`);
const rssMiB = (pid: number): number => Number(/VmRSS:\s+(\d+)/.exec(status(pid))?.[1]) / 1024;
