/** The lab of the benchmark, and the shell in which the lines of its tables run. */
import { engineFolder } from "@/scripts/fetch_engine.ts";
import { capture, type Output } from "@/src/adapters/lab_hosts/process.ts";
import { BINARY, FleetLab } from "../../lab/support/fleet_lab.ts";
import { loadProxyImage } from "../../lab/support/proxy_image.ts";
import { LabRegistry, PASSWORD, REGISTRY_SETTINGS, USER } from "../../lab/support/registry.ts";
import { GitServer } from "../../support/repos/git_server.ts";
import { cpuSeconds } from "../figures.ts";
import { type Size, writeSampleApp } from "./sample_app.ts";
import type { Case, Place } from "./scene.ts";

const LAB_NAME = "benchverbs";
const LINE_TIMEOUT_MS = 300_000;
const PEER_HOST = "h3";

/** `eventually COMMAND…` repeats a command until it succeeds, for two minutes at most. */
const FUNCTIONS = `
eventually() { for _ in $(seq 240); do eval "$*" && return; sleep 0.5; done; return 1; }
`;

export interface Timing {
  readonly ms: number;
  /** Processor time of the command and of fleet's agents, without engines and browser. */
  readonly cpuMs: number;
}

export class BenchLab implements AsyncDisposable {
  readonly fleetLab: FleetLab;
  readonly #root: string;
  readonly #variables: Readonly<Record<string, string>>;
  readonly #cleanup: AsyncDisposableStack;

  private constructor(
    fleetLab: FleetLab,
    root: string,
    variables: Record<string, string>,
    cleanup: AsyncDisposableStack,
  ) {
    this.fleetLab = fleetLab;
    this.#root = root;
    this.#variables = variables;
    this.#cleanup = cleanup;
  }

  /** Makes two hosts with agents, and the peer with a registry and a Git server. */
  static async start(size: Size): Promise<BenchLab> {
    await using cleanup = new AsyncDisposableStack();
    const root = await Deno.makeTempDir({ dir: "/var/tmp", prefix: "bench-verbs-" });
    cleanup.defer(() => Deno.remove(root, { recursive: true }));
    const executable = Deno.env.get("FLEET") ?? BINARY;
    const engine = engineFolder("sid");
    const lab = await FleetLab.up(LAB_NAME, 3, {
      engines: [engine],
      engineSettings: REGISTRY_SETTINGS,
      agentArgs: ["--ui-addr", "127.0.0.1:2390"],
      binary: [executable],
    });
    cleanup.defer(() => lab.down());
    const peer = lab.host(PEER_HOST);
    await peer.stop("agent");
    await loadProxyImage([lab.host("h1"), lab.host("h2")]);
    const registry = await LabRegistry.start(peer);
    for (let i = 1; i <= size.images; i++) await registry.push(`base:${i}`, `base${i}`);
    await registry.push("web:1", "web");
    await addPlugins(registry.login, engine);
    const git = await GitServer.start(peer.address, (command) => peer.exec(command));
    cleanup.defer(() => Deno.remove(git.folder, { recursive: true }));
    await writeSampleApp(`${root}/fleet`, size, registry.address);
    await writeSampleApp(`${root}/peer`, size, registry.address);
    await Deno.writeTextFile(`${root}/password`, PASSWORD);
    const variables = {
      TIMEFORMAT: "%R %U %S",
      LAB: LAB_NAME,
      ROOT: root,
      ENGINE: engine,
      EXECUTABLE: executable,
      H1: lab.host("h1").address,
      H2: lab.host("h2").address,
      PEER: peer.address,
      PEER_ENGINE: `unix://${peer.layout.engineSocket}`,
      PEER_ROWS: `${peer.layout.folder}/docker/volumes/shop_rows/_data`,
      REGISTRY: registry.address,
      REGISTRY_USER: USER,
      IMAGE: `${registry.address}/base:1`,
      GIT_URL: git.http,
      GIT_FOLDER: git.folder,
      GIT_TOKEN: git.token,
      SERVICES: String(size.services),
      LOG_LINES: String(size.logLines),
      IMAGE_MIB: String(size.imageMib),
      DOCKER_CONFIG: registry.login,
      FLEET_CONFIG: `${root}/contexts`,
      FLEET_BACKUP_PASSPHRASE: PASSWORD,
      RESTIC_PASSWORD: PASSWORD,
      RESTIC_REPOSITORY: `${root}/restic`,
      RESTIC_CACHE_DIR: `${root}/restic-cache`,
    };
    return new BenchLab(lab, root, variables, cleanup.move());
  }

  /** Runs a line of Bash, and returns its output. @throws if it fails */
  async run(place: Place, line: string): Promise<string> {
    const { code, stdout, stderr } = await this.#bash(place, `set -e\n${line}`);
    if (code !== 0) throw new Error(`${line}: exit code ${code}\n${stdout}${stderr}`);
    return stdout.trim();
  }

  /**
   * Times a line until it ends, or until it prints `until`. The shell takes the time, so entering
   * the host is no part of it.
   */
  async time(
    place: Place,
    line: string,
    { folder = "shop", before = "", until, mayReport }: Case,
  ): Promise<Timing> {
    const output = `${this.#root}/output`;
    const timed = until === undefined
      ? `time { ${line}; } &>${output}`
      : `exec 3< <(exec ${line} 2>&1); pid=$!
         time grep -m1 '${until}' <&3 >${output}; code=$?; kill $pid; exit $code`;
    if (before) await this.run(place, `cd ../${folder}; ${before}`);
    const agentsBefore = this.agentSeconds();
    const { code, stderr } = await this.#bash(place, `cd ../${folder}; ${timed}`);
    if (code !== 0 && !(mayReport && code === 1)) {
      const end = (await Deno.readTextFile(output)).slice(-1_000);
      throw new Error(`${line}: exit code ${code}\n${end}`);
    }
    const [wall = NaN, user = NaN, system = NaN] = stderr.split("\n")[0]!.split(" ").map(Number);
    // An agent that has started again counts from zero.
    const agents = Math.max(0, this.agentSeconds() - agentsBefore);
    return { ms: wall * 1_000, cpuMs: (user + system + agents) * 1_000 };
  }

  /** The processor time that the agents and their programs have used so far. */
  agentSeconds(): number {
    let seconds = 0;
    for (const host of this.fleetLab.lab.hosts) {
      const pid = host.pid("agent");
      if (pid !== undefined) seconds += cpuSeconds(pid, { withChildren: true });
    }
    return seconds;
  }

  #bash(place: Place, lines: string): Promise<Output> {
    const folder = `${this.#root}/${place === "peer" ? "peer" : "fleet"}/shop`;
    const bin = `${this.#root}/bin:${this.fleetLab.lab.layout.folder}/bin`;
    const argv = ["bash", "-c", `cd ${folder}; PATH=${bin}:$PATH${FUNCTIONS}${lines}`];
    const side = place === "peer"
      ? { COMPOSE: "docker compose", DOCKER_HOST: this.#variables["PEER_ENGINE"]! }
      : { COMPOSE: "fleet compose" };
    const options = { env: { ...this.#variables, ...side }, timeoutMs: LINE_TIMEOUT_MS };
    if (place === "outside") return capture(argv, options);
    return this.fleetLab.host(place === "peer" ? PEER_HOST : place).exec(argv, options);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cleanup.disposeAsync();
  }
}

/** Tells Docker's client where the engine's Compose and buildx are. */
async function addPlugins(configFolder: string, engine: string): Promise<void> {
  const path = `${configFolder}/config.json`;
  const config = JSON.parse(await Deno.readTextFile(path));
  const cliPluginsExtraDirs = [`${engine}/cli-plugins`];
  await Deno.writeTextFile(path, JSON.stringify({ ...config, cliPluginsExtraDirs }));
}
