import { WHOLE_ANSWER_HEADER } from "@/src/model/whole_answer.ts";
import { unixHttpClient } from "@/src/base/outgoing.ts";
import { Lab } from "@/src/adapters/lab_hosts/lab.ts";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { capture, type Output } from "@/src/adapters/lab_hosts/process.ts";
import type { RouterSpec } from "@/src/adapters/lab_hosts/topology.ts";
import { testEngines } from "@/scripts/fetch_engine.ts";
import { fromRoot } from "@/scripts/run.ts";
import { until } from "../../support/until.ts";

/** The compiled executable, which all tests on real engines use. */
export const BINARY = fromRoot("dist/fleet");

/**
 * Time limit for a command. No command takes this long, even on a machine that is busy with other
 * tests.
 */
const COMMAND_MS = 300_000;

interface AttachmentRow {
  readonly ID: string;
  /** The container's name. */
  readonly Name?: string;
  readonly NetworksAttachments: readonly { readonly Addresses?: readonly string[] }[];
}

export interface TaskRow {
  readonly ID: string;
  readonly Slot?: number;
  readonly NodeID?: string;
  readonly DesiredState: string;
  readonly Status: {
    readonly State: string;
    readonly Timestamp?: string;
    readonly Err?: string;
    readonly Message?: string;
    readonly Restarts?: { readonly Count: number };
    readonly ContainerStatus?: { readonly ContainerID?: string };
  };
}

/**
 * Several Docker hosts on this machine, each with an agent. Tests control them through the command
 * line, as a user would.
 */
export class FleetLab {
  readonly lab: Lab;

  private constructor(lab: Lab) {
    this.lab = lab;
  }

  static async up(
    name: string,
    hosts: number,
    options: {
      ipv6?: boolean;
      routers?: readonly RouterSpec[];
      agentArgs?: string[];
      engineSettings?: Record<string, unknown>;
      files?: () => Promise<Record<string, string>>;
      /** Default: Engine 28. An empty list means the engine that the machine has installed. */
      engines?: readonly string[];
      /** The agents' executable, if it is not the one of this checkout. */
      binary?: readonly string[];
    } = {},
  ): Promise<FleetLab> {
    // The checks read the chains of nftables, so a kernel with IPVS must not choose that.
    Deno.env.set("FLEET_MESH_BACKEND", Deno.env.get("FLEET_MESH_BACKEND") ?? "nftables");
    await Lab.remove(name);
    const engines = options.engines ?? await testEngines();
    return new FleetLab(await Lab.up({ name, hosts, binary: [BINARY], ...options, engines }));
  }

  host(name: string): LabHost {
    return this.lab.host(name);
  }

  /** Runs `fleet …` against a host's agent and returns the output, even if the command fails. */
  async try(host: string, ...args: string[]): Promise<Output> {
    return await capture([BINARY, ...args], { env: this.host(host).env(), timeoutMs: COMMAND_MS });
  }

  /** Like {@link try}, but also feeds `stdin` to the command. */
  async tryWith(host: string, args: readonly string[], stdin: string): Promise<Output> {
    const env = this.host(host).env();
    return await capture([BINARY, ...args], { env, stdin, timeoutMs: COMMAND_MS });
  }

  /** Runs `fleet …`, which must succeed, and returns its output. */
  async fleet(host: string, ...args: string[]): Promise<string> {
    return expectSuccess(`fleet ${args.join(" ")}`, await this.try(host, ...args));
  }

  /** Runs `docker …` against a host's agent and returns the output, even if the command fails. */
  async tryDocker(host: string, args: readonly string[], stdin?: string): Promise<Output> {
    return await capture(["docker", ...args], {
      env: this.host(host).env(),
      timeoutMs: COMMAND_MS,
      ...(stdin === undefined ? {} : { stdin }),
    });
  }

  async docker(host: string, ...args: string[]): Promise<string> {
    return expectSuccess(`docker ${args.join(" ")}`, await this.tryDocker(host, args));
  }

  /**
   * Creates a cluster on the first host, and lets the other hosts join it. The first `managers`
   * hosts become managers (default: 1), the others workers.
   */
  async form(options: { managers?: number; initArgs?: readonly string[] } = {}): Promise<void> {
    const [first, ...others] = this.lab.hosts;
    const address = this.lab.publicAddress(first!.name);
    await this.fleet(first!.name, "init", "--advertise-addr", address, ...options.initArgs ?? []);
    const { JoinTokens } = await this.get<{ JoinTokens: Record<string, string> }>(
      first!.name,
      "/swarm",
    );
    for (const [i, host] of others.entries()) {
      const token = JoinTokens[i + 1 < (options.managers ?? 1) ? "Manager" : "Worker"]!;
      await this.fleet(host.name, "join", "--token", token, address);
    }
    await until("all nodes ready", async () => {
      const nodes = await this.get<{ Status: { State: string } }[]>(first!.name, "/nodes");
      return nodes.filter(({ Status }) => Status.State === "ready").length === others.length + 1;
    });
  }

  /** Sends a GET request to a host's agent and returns the JSON answer. */
  async get<T>(host: string, path: string): Promise<T> {
    return await ask<T>(this.host(host).layout.fleetSocket, path, {
      headers: { [WHOLE_ANSWER_HEADER]: "true" },
    });
  }

  /** Sends a POST request to a host's agent and returns the JSON answer. */
  async post<T>(
    host: string,
    path: string,
    body: unknown,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<T> {
    return await ask<T>(this.host(host).layout.fleetSocket, path, {
      method: "POST",
      headers: { "content-type": "application/json", ...headers },
      body: JSON.stringify(body),
    });
  }

  async tasks(service: string, host = "h1"): Promise<TaskRow[]> {
    const filters = encodeURIComponent(JSON.stringify({ service: [service] }));
    return await this.get<TaskRow[]>(host, `/v1.41/tasks?filters=${filters}`);
  }

  /** The attachment tasks, which reserve addresses for standalone containers. */
  async attachments(host = "h1"): Promise<AttachmentRow[]> {
    const filters = encodeURIComponent(JSON.stringify({ runtime: ["attachment"] }));
    return await this.get<AttachmentRow[]>(host, `/v1.41/tasks?filters=${filters}`);
  }

  async running(service: string, host = "h1"): Promise<TaskRow[]> {
    return (await this.tasks(service, host)).filter((task) =>
      task.Status.State === "running" && task.DesiredState === "running"
    );
  }

  /** The service's running containers on all engines that answer. */
  async containers(service: string): Promise<{ host: string; id: string; task: string }[]> {
    // Tests poll this, and a start of `docker ps` for each host would cost much processor time.
    const filters = JSON.stringify({ label: [`com.docker.swarm.service.name=${service}`] });
    const found = await Promise.all(this.lab.hosts.map(async ({ name, layout }) => {
      const listed = await ask<{ Id: string; Labels: Record<string, string> }[]>(
        layout.engineSocket,
        `/containers/json?filters=${encodeURIComponent(filters)}`,
      ).catch(() => []);
      return listed.map(({ Id, Labels }) => ({
        host: name,
        id: Id,
        task: Labels["com.docker.swarm.task.id"]!,
      }));
    }));
    return found.flat();
  }

  /**
   * Waits until exactly `replicas` tasks are running, each with its container, and the service has
   * no other containers.
   */
  async converged(
    service: string,
    replicas: number,
    timeoutMs = 120_000,
    host = "h1",
  ): Promise<void> {
    let last = "";
    try {
      await until(
        `${service} at ${replicas}`,
        async () => {
          const tasks = await this.running(service, host);
          const containers = await this.containers(service);
          last = `${tasks.length} tasks, ${containers.length} containers`;
          return tasks.length === replicas &&
            containers.map(({ task }) => task).sort().join() ===
              tasks.map(({ ID }) => ID).sort().join();
        },
        timeoutMs,
        200,
      );
    } catch (error) {
      const table = (await this.try(host, "service", "ps", "--no-trunc", service)).stdout;
      throw new Error(
        `${error instanceof Error ? error.message : error} (last: ${last})\n${table}`,
      );
    }
  }

  async down(): Promise<void> {
    await this.lab.down();
  }
}

/** Sends a request to a unix socket and returns the JSON answer. */
async function ask<T>(socket: string, path: string, request: RequestInit = {}): Promise<T> {
  using client = unixHttpClient(socket);
  const init: RequestInit & { client: Deno.HttpClient } = { ...request, client };
  // Deno would look a host name up even for a unix socket, and each lost answer takes 5 s.
  const response = await fetch(`http://127.0.0.1${path}`, init);
  const text = await response.text();
  if (!response.ok) throw new Error(`${init.method ?? "GET"} ${path}: ${response.status} ${text}`);
  return (text === "" ? {} : JSON.parse(text)) as T;
}

function expectSuccess(what: string, { code, stdout, stderr }: Output): string {
  if (code !== 0) throw new Error(`${what}: exit code ${code}\n${stdout}${stderr}`);
  return stdout;
}

/**
 * Calls `body` with a new lab, and removes the lab afterwards. If `body` fails, prints the end of
 * each agent's log.
 */
export async function withFleetLab(
  name: string,
  hosts: number,
  body: (lab: FleetLab) => Promise<void>,
  options: Parameters<typeof FleetLab.up>[2] = {},
): Promise<void> {
  const lab = await FleetLab.up(name, hosts, options);
  try {
    await body(lab);
  } catch (error) {
    await showLogs(lab);
    throw error;
  } finally {
    await keepLogs(lab);
    await lab.down();
  }
}

export async function showLogs(lab: FleetLab): Promise<void> {
  for (const host of lab.lab.hosts) {
    console.log(`--- ${host.name}: end of the agent's log`);
    console.log((await host.log("agent")).split("\n").slice(-40).join("\n"));
  }
}

/** Copies the agents' logs to the folder in the environment variable FLEET_LOGS, if it is set. */
export async function keepLogs(lab: FleetLab): Promise<void> {
  const folder = Deno.env.get("FLEET_LOGS");
  if (!folder) return;
  await Deno.mkdir(folder, { recursive: true });
  for (const host of lab.lab.hosts) {
    await Deno.writeTextFile(`${folder}/${lab.lab.name}-${host.name}.log`, await host.log("agent"));
  }
}
