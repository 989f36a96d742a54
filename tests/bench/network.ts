import { type Output, until } from "@/src/adapters/lab_hosts/process.ts";
import type { Lab } from "@/src/adapters/lab_hosts/lab.ts";
import { FleetLab } from "../lab/support/fleet_lab.ts";
import { loadNetworkImage, NETWORK_IMAGE } from "../lab/support/network_image.ts";
import { median, percentile, printTable } from "./figures.ts";
import { formSwarm, swarmRunning } from "./swarm_peer.ts";

const ROUNDS = 28;
/** The size of each round's TCP stream, in the notation of iperf3. */
const STREAM_SIZE = "512M";
const REQUESTS = 100;
export const IPERF_PORT = 5_300;
const HTTP_PORT = 5_301;

/** One way from a client on h2 to a server on h1. */
interface Path {
  readonly name: string;
  /** The server's name or address. */
  readonly server: string;
  /** Runs a shell script on the client. */
  readonly exec: (script: string) => Promise<Output>;
}

interface Figures {
  /** The throughput of each round. */
  readonly gbits: number[];
  readonly times: number[];
}

/**
 * Measures TCP throughput (iperf3, one stream) and the latency of HTTP requests on new connections,
 * between containers on two hosts. Compares fleet's overlay, Docker Swarm's overlay, and the plain
 * link between the hosts as a baseline. fleet is measured with and without a virtual address.
 * Docker Swarm is measured only without one, because its virtual addresses need IPVS in the kernel.
 *
 * A machine's speed can change within seconds. So fleet and Docker Swarm run at the same time in
 * two labs, the paths take turns in short rounds, and throughput is compared within each round.
 */
export async function run(): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const fleet = stack.adopt(await FleetLab.up("bench-fleet", 2), (lab) => lab.down());
  const swarm = stack.adopt(await FleetLab.up("bench-swarm", 2), (lab) => lab.down());
  await Promise.all([deployOnFleet(fleet), deployOnSwarm(swarm.lab)]);
  await serveOnHost(swarm.lab, stack);
  const [h1, h2] = swarm.lab.hosts;
  const inFleet = await clientOf(fleet.lab);
  const peer = { name: "Docker Swarm", server: "server", exec: await clientOf(swarm.lab) };
  const found = await measure([
    {
      name: "cable between the hosts",
      server: h1!.address,
      exec: (script) => h2!.exec(["sh", "-c", script]),
    },
    { name: "fleet", server: "tasks.server", exec: inFleet },
    { name: "fleet, by virtual address", server: "server", exec: inFleet },
    peer,
  ]);
  report(found, found.get(peer)!);
}

export async function deployOnFleet(lab: FleetLab): Promise<void> {
  await loadNetworkImage(lab.lab.hosts, ["iperf3"]);
  await lab.form();
  await create(lab.lab, true);
  await lab.converged("server", 1);
  await lab.converged("client", 1);
}

async function deployOnSwarm(lab: Lab): Promise<void> {
  await loadNetworkImage(lab.hosts, ["iperf3"]);
  for (const host of lab.hosts) await host.stop("agent");
  await formSwarm(lab, 1);
  await create(lab, false);
  await swarmRunning(lab, "server", 1);
  await swarmRunning(lab, "client", 1);
}

/** Creates a server on h1 and a client on h2, through fleet or through the engine's own swarm. */
async function create(lab: Lab, fleet: boolean): Promise<void> {
  const [h1] = lab.hosts;
  const docker = async (...args: string[]) => {
    const { code, stderr } = fleet
      ? await h1!.exec(["docker", "-H", `unix://${h1!.layout.fleetSocket}`, ...args])
      : await h1!.docker(args);
    if (code !== 0) throw new Error(stderr);
  };
  await docker("network", "create", "-d", "overlay", "speed");
  const service = ["service", "create", "--detach", "--no-resolve-image", "--network", "speed"];
  const at = (host: string) => ["--constraint", `node.hostname==${host}`];
  const mode = fleet ? [] : ["--endpoint-mode", "dnsrr"];
  const serve = `echo hello >/www/index.html; httpd -p ${HTTP_PORT} -h /www; ` +
    `exec iperf3 -s -p ${IPERF_PORT}`;
  await docker(
    ...[...service, "--name", "server", ...mode, ...at("h1"), NETWORK_IMAGE, "sh", "-c", serve],
  );
  await docker(
    ...[...service, "--name", "client", ...mode, ...at("h2"), NETWORK_IMAGE, "sleep", "100000"],
  );
}

/** Runs both servers on h1 itself, until `stack` is disposed of. */
export async function serveOnHost(lab: Lab, stack: AsyncDisposableStack): Promise<void> {
  const folder = await Deno.makeTempDir();
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  await Deno.writeTextFile(`${folder}/index.html`, "hello\n");
  const start = (...args: string[]) => {
    const server = new Deno.Command("nsenter", {
      args: ["-t", String(lab.hosts[0]!.pid("dockerd")), "-n", ...args],
      stdin: "null",
      stdout: "null",
    }).spawn();
    stack.defer(async () => {
      server.kill("SIGKILL");
      await server.status;
    });
  };
  start("iperf3", "-s", "-p", `${IPERF_PORT}`);
  start("busybox", "httpd", "-f", "-p", `${HTTP_PORT}`, "-h", folder);
}

/** Returns a function that runs a shell script in the client's container. */
export async function clientOf(lab: Lab): Promise<Path["exec"]> {
  const h2 = lab.hosts[1]!;
  const ps = ["ps", "-q", "--filter", "label=com.docker.swarm.service.name=client"];
  const id = (await h2.docker(ps)).stdout.trim();
  return (script) => h2.docker(["exec", id, "sh", "-c", script]);
}

async function measure(paths: readonly Path[]): Promise<Map<Path, Figures>> {
  const url = (server: string) => `http://${server}:${HTTP_PORT}/`;
  const stream = (server: string, size: string) =>
    `iperf3 -c ${server} -p ${IPERF_PORT} -n ${size} -J`;
  for (const { name, server, exec } of paths) {
    const probe = `${stream(server, "1M")} --connect-timeout 2000 && curl -sf -m 2 ${url(server)}`;
    await until(`${name}: the servers answer`, async () => (await exec(probe)).code === 0, 30_000);
  }
  const found = new Map<Path, Figures>(paths.map((path) => [path, { gbits: [], times: [] }]));
  for (let round = 0; round < ROUNDS; round++) {
    // Every other round runs backwards, so that a steady change of speed favours no path.
    const order = round % 2 === 0 ? paths : paths.toReversed();
    for (const path of order) {
      found.get(path)!.gbits.push(gbits(await outputOf(path, stream(path.server, STREAM_SIZE))));
    }
    for (const path of order) {
      found.get(path)!.times.push(...times(await outputOf(path, requests(url(path.server)))));
    }
  }
  return found;
}

export async function outputOf({ exec }: Path, script: string): Promise<string> {
  const { code, stdout, stderr } = await exec(script);
  if (code !== 0) throw new Error(`${script}: ${stdout}${stderr}`);
  return stdout;
}

function report(found: ReadonlyMap<Path, Figures>, swarm: Figures): void {
  printTable([
    [
      "between two hosts",
      "TCP",
      "of Swarm's",
      "quartiles",
      "request p50",
      "p99",
      "p50 of Swarm's",
    ],
    ...[...found].map(([{ name }, { gbits, times }]) => {
      const ratios = gbits.map((own, round) => own / swarm.gbits[round]!);
      return [
        name,
        `${median(gbits).toFixed(2)} Gbit/s`,
        median(ratios).toFixed(2),
        [0.25, 0.75].map((share) => percentile(ratios, share).toFixed(2)).join(" to "),
        `${(median(times) * 1e6).toFixed(0)} µs`,
        `${(percentile(times, 0.99) * 1e6).toFixed(0)} µs`,
        (median(times) / median(swarm.times)).toFixed(2),
      ];
    }),
  ]);
}

/**
 * Returns a command for one curl process that sends all requests. Each line of its output is the
 * time of one request in seconds.
 */
function requests(url: string): string {
  return `curl -sS -m 60 -o /dev/null -w '%{time_total}\\n' '${url}?[1-${REQUESTS}]'`;
}

/**
 * Returns the request times in seconds. Drops the first, because it includes opening the
 * connection.
 */
function times(output: string): number[] {
  const found = output.trim().split("\n").map(Number).slice(1);
  if (found.length !== REQUESTS - 1 || found.some(Number.isNaN)) throw new Error(output);
  return found;
}

export function gbits(json: string): number {
  const { end, error } = JSON.parse(json) as {
    error?: string;
    end: { sum_received?: { bits_per_second: number } };
  };
  if (!end.sum_received) throw new Error(error ?? json);
  return end.sum_received.bits_per_second / 1e9;
}
