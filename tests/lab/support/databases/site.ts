import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { capture, type Output } from "@/src/adapters/lab_hosts/process.ts";
import { shellWords } from "@/src/base/shell_words.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { BINARY, type FleetLab } from "../fleet_lab.ts";
import { quickRepository } from "../../../support/quick_repository.ts";
import { until } from "../../../support/until.ts";
import { loadNetworkImage, NETWORK_IMAGE } from "../network_image.ts";
import { loadPostgresImage } from "../postgres_image.ts";
import { announcedLosses } from "./announced.ts";
import {
  APP_IMAGE,
  BLOG_FOLDER,
  blogFile,
  COMPOSE_FILE,
  type Database,
  DATABASES,
  DISK,
  FOLDER,
} from "./stack.ts";
import { Writers } from "./writers.ts";

/** Long enough for a take-over on a machine that is busy with other tests. */
const PATIENCE_MS = 180_000;
/** When a person interrupts a command that another step keeps from its goal. */
const INTERRUPT_MS = 20_000;
const POLL_MS = 100;
const SHOWN_CHARS = 400;

type InspectedVolume = Volume & { readonly LeasedOn?: readonly string[] };

export interface ListedNode {
  readonly ID: string;
  readonly Description?: { readonly Hostname?: string };
  readonly Spec: { readonly Role: string; readonly Availability: string };
  readonly Status: { readonly State: string };
  readonly ManagerStatus?: { readonly Leader?: boolean; readonly Reachability?: string };
}
export const hostOf = (node: ListedNode): string => node.Description?.Hostname ?? "";

/** The cluster with its stacks and its writers, and what a person can do there. */
export class Site {
  readonly lab: FleetLab;
  readonly hosts: readonly string[];
  readonly writers: readonly Writers[];
  readonly hasBlog: boolean;
  readonly log: (line: string) => void;
  /** The hosts with a fault, each with the way to end it. */
  readonly faults = new Map<string, (withDisk: boolean) => Promise<void>>();
  /** Set if a node or its data was lost since the last check. Only then may a copy take over. */
  isStruck = false;
  /** The kinds of command that the doctor has advised, and the person has typed. */
  readonly advised = new Set<string>();
  /** Set while steps overlap. A command may then fail. */
  isTurbulent = false;
  /** Set while a typo among the data is on purpose. */
  keepsTypo = false;
  /** The managers at the last look at the nodes. */
  managers: readonly string[] = ["h1"];

  constructor(lab: FleetLab, log: (line: string) => void, hasBlog: boolean) {
    this.hasBlog = hasBlog;
    this.lab = lab;
    this.log = log;
    this.hosts = lab.lab.hosts.map(({ name }) => name);
    this.writers = DATABASES.filter(({ stack }) => hasBlog || stack === "shop").map((database) =>
      new Writers(database, lab.lab.hosts)
    );
  }

  /** Forms the cluster, deploys the stacks, creates the tables and starts the writers. */
  async open(): Promise<void> {
    const { hosts, layout: { folder } } = this.lab.lab;
    await Promise.all([
      loadPostgresImage(hosts),
      loadNetworkImage(hosts, ["sqlite3"]),
      this.lab.form(),
      ...hosts.map((host) => mountOwnDisks(host, true)),
    ]);
    await Deno.writeTextFile(`${folder}/compose.yaml`, COMPOSE_FILE);
    await Deno.writeTextFile(`${folder}/password`, "a long password\n");
    await quickRepository(`${folder}/backups`, "a long password");
    await this.type(`fleet secret create password ${folder}/password`);
    await Promise.all([
      this.type(`fleet volume repository --password-file ${folder}/password ${folder}/backups`),
      this.deploy(),
    ]);
    if (this.hasBlog) await this.#openBlog();
    for (const writers of this.writers) {
      await this.createTables(writers);
      writers.start();
    }
  }

  /** Deploys two versions, so that there is one to roll back to. */
  async #openBlog(): Promise<void> {
    await Promise.all(this.lab.lab.hosts.map(async (host) => {
      await host.exec(["mkdir", "-m", "777", BLOG_FOLDER]);
      await host.docker(["create", "--name", "base", NETWORK_IMAGE, "true"]);
      await host.docker(["commit", "-c", "VOLUME /notes", "base", APP_IMAGE]);
    }));
    for (const version of [1, 2]) {
      await Deno.writeTextFile(this.blogPath, blogFile(version));
      await this.up();
    }
  }

  createTables(writers: Writers): Promise<void> {
    return this.until("the tables exist", async () => !!await writers.ask(writers.database.schema));
  }

  get blogPath(): string {
    return `${this.lab.lab.layout.folder}/blog.yaml`;
  }

  /** Deploys `blog`, also over a rollback. @returns false if another step was in the way */
  async up(flags = ""): Promise<boolean> {
    const line = `fleet up -q -y --wait-timeout 180 ${flags}-f ${this.blogPath}`;
    return (await this.#expect(line, this.desk)).code === 0;
  }

  /** A move takes the folder away, and a task without data cannot start on a host that lacks it. */
  async makeFolders(): Promise<void> {
    await Promise.all(this.lab.lab.hosts.map((host) => host.exec(["mkdir", "-p", FOLDER])));
  }

  writersOf(database: Database): Writers {
    return this.writers.find((writers) => writers.database === database)!;
  }

  /** The manager on which the person types. */
  get desk(): string {
    return this.managers.find((host) => !this.faults.has(host)) ?? this.managers[0]!;
  }

  /** Runs a command that may fail. */
  async try(line: string, host = this.desk): Promise<Output> {
    this.log(`  ${host}$ ${line}`);
    const argv = [BINARY, ...shellWords(line).slice(1)];
    const timeoutMs = this.isTurbulent ? INTERRUPT_MS : PATIENCE_MS;
    // This command looks at the folders of its host.
    const output = argv[1] === "up"
      ? await this.lab.host(host).exec(argv, { timeoutMs })
      : await capture(argv, { env: this.lab.host(host).env(), timeoutMs });
    const text = `${output.stdout}${output.stderr}`;
    for (const writers of this.writers) {
      writers.losses.push(...announcedLosses(text, writers, this.isStruck));
    }
    if (output.code !== 0) {
      const said = (output.stderr || text).trim().replaceAll("\n", " | ").slice(-SHOWN_CHARS);
      this.log(`    exit code ${output.code}: ${said}`);
    }
    assert(output.code !== 2, `wrong usage: ${line}\n${text}`);
    return output;
  }

  /** Runs a command that must succeed, unless another step is in its way. */
  async type(line: string, host = this.desk): Promise<string> {
    return (await this.#expect(line, host)).stdout;
  }

  async #expect(line: string, host: string): Promise<Output> {
    const { code, stdout, stderr } = await this.try(line, host);
    assert(code === 0 || this.isTurbulent, `${line}: exit code ${code}\n${stdout}${stderr}`);
    return { code, stdout, stderr };
  }

  /** @returns false if another step was in the way */
  async deploy(): Promise<boolean> {
    const file = `${this.lab.lab.layout.folder}/compose.yaml`;
    const line = `fleet stack deploy -q --timeout 3m --resolve-image never -c ${file} shop`;
    return (await this.#expect(line, this.desk)).code === 0;
  }

  /** Waits for a condition, but no longer than the rules hold. */
  async until(what: string, ready: () => Promise<boolean> | boolean): Promise<void> {
    const look = () => {
      this.assertRules();
      if (!this.keepsTypo) this.#correctTypos();
      return ready();
    };
    await until(what, look, PATIENCE_MS, POLL_MS);
  }

  /** A copy can bring back a typo that the person has corrected since. */
  #correctTypos(): void {
    for (const { name, layout } of this.lab.lab.hosts) {
      for (const { settings: [path, typo] } of DATABASES) {
        const file = layout.folder + path;
        if (!existsSync(file) || !Deno.readTextFileSync(file).includes(typo)) continue;
        this.log(`  ${name}$ truncate -s 0 ${path}`);
        Deno.truncateSync(file);
      }
    }
  }

  assertRules(): void {
    for (const { violation } of this.writers) assert(violation === undefined, violation);
  }

  async nodes(): Promise<ListedNode[]> {
    const nodes = await this.lab.get<ListedNode[]>(this.desk, "/nodes");
    const managers = nodes.filter(({ Spec, ManagerStatus }) =>
      Spec.Role === "manager" && ManagerStatus
    );
    this.managers = managers.map(hostOf).sort();
    return nodes;
  }

  async node(host: string): Promise<ListedNode | undefined> {
    return (await this.nodes()).find((node) => hostOf(node) === host);
  }

  /** The volume's record; undefined if there is none, or no leader. */
  volume(name: string): Promise<InspectedVolume | undefined> {
    return this.lab.get<InspectedVolume>(this.desk, `/fleet/volumes/${encodeURIComponent(name)}`)
      .catch(() => undefined);
  }

  /** Makes exactly these hosts managers. */
  async setManagers(wanted: readonly string[]): Promise<void> {
    const become = (host: string, isManager: boolean) =>
      this.until(`the role of ${host}`, async () => {
        const { Swarm } = await this.lab.get<{ Swarm: { ControlAvailable: boolean } }>(
          host,
          "/info",
        );
        const status = (await this.node(host))?.ManagerStatus;
        return Swarm.ControlAvailable === isManager &&
          status?.Reachability === (isManager ? "reachable" : undefined);
      });
    for (const host of wanted.filter((host) => !this.managers.includes(host))) {
      await this.type(`fleet node promote ${host}`);
      await become(host, true);
    }
    for (const host of this.managers.filter((host) => !wanted.includes(host))) {
      this.managers = this.managers.filter((other) => other !== host);
      await this.type(`fleet node demote ${host}`);
      await become(host, false);
    }
  }

  async join(host: string): Promise<void> {
    const token = (await this.lab.fleet(this.desk, "join-token", "-q", "worker")).trim();
    const manager = `${this.lab.host(this.desk).address}:2377`;
    this.log(`  ${host}$ fleet join --token TOKEN ${manager}`);
    await this.lab.fleet(host, "join", "--token", token, manager);
  }

  /** Starts a fault on a host. `heal` ends it. */
  async break(name: string, fault: Fault): Promise<void> {
    this.log(`  ${fault} ${name}`);
    this.isStruck = true;
    const host = this.lab.host(name);
    const cuts = (how: "cut" | "heal") => async () => {
      for (const other of this.hosts) if (other !== name) await this.lab.lab[how](name, other);
    };
    this.faults.set(
      name,
      fault === "cut off" ? cuts("heal") : (withDisk) => startAll(host, withDisk),
    );
    if (fault === "cut off") await cuts("cut")();
    else if (fault === "kill the agent of") await host.stop("agent", "SIGKILL");
    else if (fault === "kill dockerd on") await host.stop("dockerd", "SIGKILL");
    else await (fault === "crash" ? host.crash() : host.killEngine());
  }

  async heal({ withDisk = true } = {}): Promise<void> {
    for (const [host, end] of this.faults) {
      this.log(`  heal ${host}`);
      await end(withDisk);
      this.faults.delete(host);
    }
  }
}

export type Fault =
  | "cut off"
  | "crash"
  | "kill the agent of"
  | "kill dockerd on"
  | "kill the engine and containers of";

async function startAll(host: LabHost, withDisk: boolean): Promise<void> {
  if (!host.isUp()) {
    await host.boot();
    await mountOwnDisks(host, withDisk);
  }
  await host.startEngine();
  await host.startAgent();
}

/** Lab hosts share the machine's files. This gives a host its own /srv, which survives a crash. */
async function mountOwnDisks(host: LabHost, withDisk: boolean): Promise<void> {
  for (const path of [FOLDER, DISK, "/disk"]) {
    await Deno.mkdir(host.layout.folder + path, { recursive: true });
  }
  await mount(host, "/srv", "/srv");
  if (withDisk) await mountDisk(host);
}

export const mountDisk = (host: LabHost): Promise<void> => mount(host, "/disk", DISK);

async function mount(host: LabHost, own: string, path: string): Promise<void> {
  const { code, stderr } = await host.exec(["mount", "--bind", host.layout.folder + own, path]);
  assert.equal(code, 0, stderr);
}
