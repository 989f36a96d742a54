import { FleetError, messageOf, withCause } from "../../base/errors.ts";
import { readLines } from "../../base/lines.ts";
import { SERVICE_ENVIRONMENT, SERVICE_UMASK_TEXT } from "../../base/service_settings.ts";
import { encodeHead } from "../../base/http/request.ts";
import { OPENRC_RUNLEVEL_FILE } from "../host/machine_state.ts";
import { textOrEmpty } from "../host/maybe_file.ts";
import { BOOT_SCRIPT, bootArgv, engineConfig, hostEnvironment, ownExecutable } from "./boot.ts";
import { type HostLayout, type LabLayout, nameFlag } from "./layout.ts";
import {
  findInner,
  killAll,
  namespaceLink,
  processesInCgroup,
  processesInside,
  removeCgroup,
  removeNamespaces,
} from "./leftovers.ts";
import {
  capture,
  type CaptureOptions,
  hasInEnvironment,
  isAlive,
  must,
  type Output,
  signalPid,
  until,
} from "./process.ts";
import { plugIn, replaceAddress, setPort } from "./switch.ts";

/** The programs that a lab manages on a host. */
export type Daemon = "dockerd" | "agent";

export interface EngineOptions {
  /** More settings for `daemon.json`, such as `live-restore`. */
  readonly settings?: Readonly<Record<string, unknown>>;
  readonly signal?: AbortSignal;
}

export interface AgentStart {
  /** The command that starts fleet, without the word `agent`. */
  readonly binary: readonly string[];
  readonly args: readonly string[];
}

/** A long timeout, because the first engine to start on a machine loads with a cold disk cache. */
const START_TIMEOUT_MS = 120_000;
/**
 * How long to wait for a daemon to exit. At shutdown, the engine takes up to 10 s for its
 * containers and 5 s more for itself. The timeout is much longer, because a busy disk slows the
 * shutdown further.
 */
const STOP_TIMEOUT_MS = 60_000;
/** The agent of a host that shuts down takes up to 150 s for its last copies. */
const SHUTDOWN_TIMEOUT_MS = 170_000;
const LOG_TAIL = 2_000;
const POLL_MS = 10;
/**
 * Once a daemon has been seen running, it is considered dead if this many consecutive checks do not
 * find its process.
 */
const ENDED_LOOKS = 50;

/**
 * A Docker host with an engine, an agent, and its own network, mounts, processes and host name. The
 * host's first process keeps its namespaces alive. When the first process dies, the kernel ends all
 * other processes on the host, as a power cut would.
 */
export class LabHost {
  readonly layout: HostLayout;
  readonly #lab: LabLayout;
  readonly #hosts: readonly HostLayout[];
  readonly #agent: AgentStart;
  /** The machine's pids under which these processes were last found. */
  readonly #lastPids = new Map<Daemon | "first", number | undefined>();

  constructor(
    lab: LabLayout,
    layout: HostLayout,
    hosts: readonly HostLayout[],
    agent: AgentStart,
  ) {
    this.#lab = lab;
    this.layout = layout;
    this.#hosts = hosts;
    this.#agent = agent;
  }

  get name(): string {
    return this.layout.name;
  }

  get address(): string {
    return textOrEmpty(`${this.layout.folder}/address`) || this.layout.address;
  }

  /** Gives the host another address. A host that is off gets it when it boots. */
  async setAddress(address: string): Promise<void> {
    const { folder, namespace, lan } = this.layout;
    if (this.isUp()) await replaceAddress(namespace, address, (lan ?? this.#lab).gateway);
    await Deno.writeTextFile(`${folder}/address`, address);
  }

  /**
   * Returns the environment variables that point the `docker` and `fleet` CLIs at this host.
   * `docker` talks to the host's agent, or directly to the engine if the lab has no agents.
   */
  env(): Record<string, string> {
    const { fleetSocket, engineSocket } = this.layout;
    const docker = this.#agent.binary.length > 0 ? fleetSocket : engineSocket;
    return { DOCKER_HOST: `unix://${docker}`, FLEET_HOST: `unix://${fleetSocket}` };
  }

  /**
   * Connects the host to the lab's network, creates its namespaces and starts its init process.
   * Does not start the engine.
   */
  async boot(signal?: AbortSignal): Promise<void> {
    const { folder, name } = this.layout;
    await Deno.mkdir(folder, { recursive: true, mode: 0o711 });
    await plugIn(this.#lab, { ...this.layout, address: this.address });
    await Deno.writeTextFile(`${folder}/boot.sh`, BOOT_SCRIPT);
    signal?.throwIfAborted();
    const [command, ...args] = bootArgv(this.layout, this.#hosts);
    const child = new Deno.Command(command!, {
      args,
      cwd: "/",
      env: hostEnvironment(this.#lab, this.layout),
      clearEnv: true,
      stdin: "null",
      stdout: "piped",
      stderr: "null",
    }).spawn();
    const said = await firstLine(child.stdout);
    await child.status;
    if (said !== "ready") {
      const why = await Deno.readTextFile(`${folder}/boot.log`).catch(messageOf);
      throw new FleetError("internal", withCause(`${name} cannot be made`, why.trim()));
    }
  }

  async startEngine(options: EngineOptions = {}): Promise<void> {
    const { folder, engineSocket } = this.layout;
    if (this.pid("dockerd") !== undefined) return;
    // Remove the pid file and the socket that a killed engine leaves behind. The new engine would
    // refuse to start if the old pid now belonged to another process.
    await this.#inside(["rm", "-f", "/run/docker.pid", engineSocket]);
    const config = `${folder}/daemon.json`;
    if (options.settings || !await Deno.stat(config).then(() => true, () => false)) {
      const settings = engineConfig(this.#lab, this.layout, options.settings);
      await Deno.writeTextFile(config, JSON.stringify(settings, null, 2));
    }
    await this.#start("dockerd", ["dockerd", "--config-file", config], engineSocket, {}, options);
  }

  /** Runs the standard `docker` CLI directly against this host's engine, bypassing fleet. */
  docker(args: readonly string[], options: CaptureOptions = {}): Promise<Output> {
    return capture(["docker", "-H", `unix://${this.layout.engineSocket}`, ...args], options);
  }

  /** Loads an archive built by `imageArchive` into this host's engine. */
  async loadImage(archive: Uint8Array): Promise<void> {
    const { code, stderr } = await this.docker(["load", "--quiet"], { stdin: archive });
    if (code !== 0) {
      throw new FleetError(
        "internal",
        withCause(`${this.name}: cannot load the image`, stderr.trim()),
      );
    }
  }

  /**
   * Starts the agent and waits until it answers. `args` are appended to the flags that every agent
   * in a lab gets.
   */
  async startAgent(
    binary: readonly string[] = this.#agent.binary,
    args: readonly string[] = this.#agent.args,
    environment: Readonly<Record<string, string>> = {},
    signal?: AbortSignal,
    timeoutMs: number = START_TIMEOUT_MS,
  ): Promise<void> {
    const { fleetSocket, engineSocket, dataDir, name } = this.layout;
    if (binary.length === 0) {
      throw new FleetError("invalid", `lab ${this.#lab.name} was made without agents`);
    }
    if (this.pid("agent") !== undefined) return;
    const flags = [
      ...["--data-dir", dataDir, "--socket", fleetSocket],
      ...["--docker-host", `unix://${engineSocket}`, "--hostname", name],
    ];
    const own = args.map((arg) =>
      arg.replaceAll("{address}", this.address.replace(/.*:.*/, "[$&]")).replaceAll(
        "{folder}",
        this.#lab.folder,
      )
    );
    const command = binary[0] === this.#agent.binary[0]
      ? await ownExecutable(this.layout, binary)
      : binary;
    const argv = [...command, "agent", ...flags, ...own];
    const variables = { ...SERVICE_ENVIRONMENT, ...environment };
    await this.#start("agent", argv, fleetSocket, variables, signal ? { signal } : {}, timeoutMs);
  }

  /** Signals a daemon and waits for it to exit. @throws FleetError timeout if it does not exit */
  async stop(
    daemon: Daemon,
    signal: Deno.Signal = "SIGTERM",
    timeoutMs = STOP_TIMEOUT_MS,
  ): Promise<void> {
    const pid = this.pid(daemon);
    if (pid === undefined) return;
    signalPid(pid, signal);
    await until(`${this.name}: end of ${daemon}`, () => !isAlive(pid), timeoutMs, POLL_MS);
  }

  /** Whether a daemon is stopped by SIGSTOP. */
  isPaused(daemon: Daemon): boolean {
    return /^\d+ \(.*\) T/s.test(textOrEmpty(`/proc/${this.pid(daemon)}/stat`));
  }

  /**
   * Sends a signal to a running daemon. Its child processes survive a SIGKILL, as on a real
   * machine.
   */
  signal(daemon: Daemon, signal: Deno.Signal): void {
    const pid = this.pid(daemon);
    if (pid !== undefined) signalPid(pid, signal);
  }

  /**
   * Kills everything on the host except the agent: the engine, containerd, shims and containers.
   */
  async killEngine(): Promise<void> {
    const spared = new Set([this.#first(), this.pid("agent")]);
    // Containers keep running when their shims are killed, so find the containers' processes by
    // cgroup. Spare the `sleep` that the host's init process waits for, because init would restart
    // it after every kill.
    await killAll(() => [
      ...this.processes().filter((pid) => !spared.has(pid) && !isKeeper(pid)),
      ...processesInCgroup(this.layout.cgroup),
    ], this.layout.cgroup);
  }

  /**
   * Kills everything on the host, as a power cut would. `boot` and the start methods bring the host
   * back; its data on disk is preserved.
   */
  async crash(): Promise<void> {
    // The kernel closes the connections of killed processes, which a machine without power cannot
    // do. So the cable goes first. That fails only for a host that is off already.
    await capture(["ip", "-n", this.#lab.switchNamespace, "link", "set", this.layout.port, "down"]);
    await killAll(() => this.processes(), this.layout.cgroup);
    removeCgroup(this.layout.cgroup);
    await removeNamespaces([this.layout.namespace]);
    await capture(["ip", "-n", this.#lab.switchNamespace, "link", "del", this.layout.port]);
  }

  /**
   * Shuts the host down as `poweroff` would under OpenRC: the runlevel changes, the agent stops,
   * and then the engine. Bring it back as after {@link crash}.
   */
  async shutDown(): Promise<void> {
    const script = 'mkdir -p "$(dirname "$0")" && echo shutdown >"$0"';
    await must(this.#enter(["sh", "-c", script, OPENRC_RUNLEVEL_FILE]));
    await this.stop("agent", "SIGTERM", SHUTDOWN_TIMEOUT_MS);
    await this.stop("dockerd");
    await this.crash();
  }

  /** Runs a program inside the host's namespaces. */
  exec(argv: readonly string[], options: CaptureOptions = {}): Promise<Output> {
    return this.#inside(argv, options);
  }

  /**
   * Like `exec`, but uses this process's terminal and working directory; resolves to the exit code.
   */
  async execInteractively(argv: readonly string[]): Promise<number> {
    const [command, ...args] = this.#enter(["env", "-C", Deno.cwd(), "--", ...argv]);
    const { code } = await new Deno.Command(command!, {
      args,
      env: this.#environment(),
      clearEnv: true,
      stdin: "inherit",
      stdout: "inherit",
      stderr: "inherit",
    }).output();
    return code;
  }

  /** Disconnects the host from the lab's network, or connects it again. */
  async link(state: "up" | "down"): Promise<void> {
    await setPort(this.#lab, this.layout, state);
  }

  /** Returns a running daemon's pid as seen from the real machine, outside the lab host. */
  pid(daemon: Daemon): number | undefined {
    try {
      const inner = Number(Deno.readTextFileSync(`${this.layout.folder}/${daemon}.pid`));
      const pid = this.#find(daemon, inner);
      return pid !== undefined && isAlive(pid) && isRole(pid, daemon) ? pid : undefined;
    } catch {
      return undefined;
    }
  }

  async log(daemon: Daemon): Promise<string> {
    return await Deno.readTextFile(`${this.layout.folder}/${daemon}.log`).catch(() => "");
  }

  /** The host's processes, except those in containers with their own network. */
  processes(): number[] {
    const link = namespaceLink(this.layout.namespace);
    return link === undefined ? [] : processesInside(new Set([link]));
  }

  isUp(): boolean {
    return this.#first() !== undefined;
  }

  #first(): number | undefined {
    return this.#find("first", 1);
  }

  #find(role: Daemon | "first", inner: number): number | undefined {
    const pid = findInner(this.layout.namespace, inner, this.#lastPids.get(role));
    this.#lastPids.set(role, pid);
    return pid;
  }

  #enter(argv: readonly string[]): string[] {
    const pid = this.#first();
    if (pid === undefined) {
      throw new FleetError(
        "unavailable",
        `${this.name} is not up: fleet lab start${nameFlag(this.#lab.name)} ${this.name}`,
      );
    }
    return ["nsenter", "-t", String(pid), "-n", "-m", "-u", "-i", "-p", "--", ...argv];
  }

  async #inside(argv: readonly string[], options: CaptureOptions = {}): Promise<Output> {
    const env = { ...this.#environment(), ...options.env };
    return await capture(this.#enter(argv), { ...options, env, clearEnv: true });
  }

  /**
   * Environment variables that `fleet` and `docker` need on this host. They also apply to an agent
   * that `fleet init` starts.
   */
  #environment(): Record<string, string> {
    const { dataDir, fleetSocket, engineSocket, name } = this.layout;
    return hostEnvironment(this.#lab, this.layout, {
      ...this.env(),
      FLEET_DATA_DIR: dataDir,
      FLEET_SOCKET: fleetSocket,
      FLEET_DOCKER_HOST: `unix://${engineSocket}`,
      FLEET_HOSTNAME: name,
    });
  }

  /**
   * Starts a daemon that outlives this process, and waits until the daemon answers on `socket`. The
   * daemon's pid and output go to files.
   */
  async #start(
    daemon: Daemon,
    argv: readonly string[],
    socket: string,
    environment: Readonly<Record<string, string>>,
    { signal }: { readonly signal?: AbortSignal },
    timeoutMs: number = START_TIMEOUT_MS,
  ): Promise<void> {
    const { folder } = this.layout;
    const umask = daemon === "agent" ? `umask ${SERVICE_UMASK_TEXT}; ` : "";
    const script = `echo $$ >"$0.pid"; exec </dev/null >>"$0.log" 2>&1; ${umask}exec "$@"`;
    await must(
      this.#enter(["setsid", "-f", "/bin/sh", "-c", script, `${folder}/${daemon}`, ...argv]),
      {
        cwd: "/",
        env: {
          ...hostEnvironment(this.#lab, this.layout, environment),
          [ROLE_VARIABLE]: daemon,
        },
        clearEnv: true,
      },
    );
    let seen = false;
    let missed = 0;
    await until(
      `${this.name}: start of ${daemon}`,
      async () => {
        const pid = this.pid(daemon);
        seen ||= pid !== undefined;
        missed = pid === undefined ? missed + 1 : 0;
        if (seen && missed >= ENDED_LOOKS) {
          const log = (await this.log(daemon)).slice(-LOG_TAIL);
          throw new FleetError("unavailable", `${this.name}: ${daemon} ended:\n${log}`);
        }
        return await answers(socket);
      },
      timeoutMs,
      POLL_MS,
      signal,
    );
  }
}

/**
 * Environment variable that marks the host's daemons, so that a process that reuses a daemon's pid
 * is not mistaken for the daemon.
 */
const ROLE_VARIABLE = "FLEET_LAB_ROLE";

function isRole(pid: number, daemon: Daemon): boolean {
  return hasInEnvironment(pid, `${ROLE_VARIABLE}=${daemon}`);
}

/** Maximum characters kept of the line that a starting host prints. */
const MAX_LINE = 1024;

async function firstLine(stream: ReadableStream<Uint8Array>): Promise<string> {
  for await (const line of readLines(stream, { maxChars: MAX_LINE, tooLong: "cut" })) return line;
  return "";
}

/** Whether a server answers a ping on the socket. */
async function answers(socket: string): Promise<boolean> {
  try {
    using connection = await Deno.connect({ transport: "unix", path: socket });
    const headers = Object.entries({ Host: "lab", Connection: "close" });
    await connection.write(encodeHead({ method: "GET", target: "/_ping", headers }));
    const buffer = new Uint8Array(64);
    const count = await connection.read(buffer) ?? 0;
    return new TextDecoder().decode(buffer.subarray(0, count)).startsWith("HTTP/1.1 200");
  } catch {
    return false;
  }
}

/** Whether `pid` is the `sleep infinity` process that a lab host's init process waits for. */
function isKeeper(pid: number): boolean {
  return textOrEmpty(`/proc/${pid}/cmdline`) === "sleep\0infinity\0";
}
