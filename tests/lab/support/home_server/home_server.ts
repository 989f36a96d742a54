/** A lab whose hosts are like the machines that people have. README.md describes the parts. */
import { engineFolder } from "@/scripts/fetch_engine.ts";
import { fetchCompose } from "@/scripts/fetch_compose.ts";
import { BOOT_HOOK } from "@/src/adapters/lab_hosts/boot.ts";
import { FleetLab, keepLogs, showLogs } from "../fleet_lab.ts";
import {
  addDataDisk,
  DATA_DISK_MIB,
  type Disk,
  DISKS,
  type FileSystem,
  mountSystemDisk,
  SYSTEM_DISK_MIB,
} from "./disks.ts";
import { DOCKER_SETTINGS, MOUNT_FOLDERS, PROJECTS } from "./folders.ts";
import { HomeHost } from "./home_host.ts";
import { addLayout, type Layout, LAYOUTS } from "./layouts.ts";
import { ENGINE_DNS, type Neighbour, NEIGHBOURS } from "./neighbours.ts";
import type { RouterSpec } from "@/src/adapters/lab_hosts/topology.ts";

export { PROJECTS };

export type Part = Disk | Layout | Neighbour;
const ALL_LAYOUTS = Object.keys(LAYOUTS) as Layout[];
const ALL_NEIGHBOURS = Object.keys(NEIGHBOURS) as Neighbour[];
export const ALL_PARTS: readonly Part[] = [...DISKS, ...ALL_LAYOUTS, ...ALL_NEIGHBOURS];

export interface HomeServerOptions {
  /** Default: 1. */
  readonly hosts?: number;
  /** Every host gets the disks and "engine dns". Only h1 gets the other parts. Default: none. */
  readonly parts?: readonly Part[];
  readonly systemDiskMib?: number;
  readonly systemFileSystem?: FileSystem;
  readonly dataDisk?: { readonly mib?: number; readonly fileSystem?: FileSystem };
  readonly agentArgs?: readonly string[];
  readonly routers?: readonly RouterSpec[];
  /** More settings for every engine's `daemon.json`. */
  readonly engineSettings?: Readonly<Record<string, unknown>>;
}

export class HomeServer {
  /** The hosts are in no cluster until {@link form} or `fleet init`. */
  readonly lab: FleetLab;
  readonly hosts: readonly HomeHost[];
  readonly #options: HomeServerOptions;

  private constructor(lab: FleetLab, options: HomeServerOptions) {
    this.lab = lab;
    this.hosts = lab.lab.hosts.map((host) => new HomeHost(host));
    this.#options = options;
  }

  static async up(name: string, options: HomeServerOptions = {}): Promise<HomeServer> {
    const { hosts = 1, parts = [], systemDiskMib = SYSTEM_DISK_MIB } = options;
    await fetchCompose();
    const systemDisk = parts.includes("system disk")
      ? mountSystemDisk(systemDiskMib, options.systemFileSystem)
      : "";
    const boot = `host=$1; umask 022\n${systemDisk}\n${MOUNT_FOLDERS}\n`;
    const lab = await FleetLab.up(name, hosts, {
      agentArgs: [...options.agentArgs ?? []],
      routers: options.routers ?? [],
      engineSettings: {
        features: { "containerd-snapshotter": true },
        ...parts.includes("engine dns") && ENGINE_DNS,
        ...options.engineSettings,
      },
      files: () => Promise.resolve({ [BOOT_HOOK]: boot }),
    });
    const server = new HomeServer(lab, options);
    try {
      for (const host of server.hosts) await server.#furnish(host);
    } catch (error) {
      await server.down();
      throw error;
    }
    return server;
  }

  /** Makes the hosts a cluster, and deploys the neighbours that are stacks. */
  async form(options: Parameters<FleetLab["form"]>[0] = {}): Promise<void> {
    await this.lab.form(options);
    await this.deployNeighbours();
  }

  /** For a test that makes the cluster itself. */
  async deployNeighbours(): Promise<void> {
    if (this.has("backup stack")) await NEIGHBOURS["backup stack"](this.host("h1"));
  }

  /** @throws FleetError not-found */
  host(name: string): HomeHost {
    return this.hosts[this.lab.lab.hosts.indexOf(this.lab.host(name))]!;
  }

  async down(): Promise<void> {
    await this.lab.down();
  }

  has(part: Part): boolean {
    return this.#options.parts?.includes(part) ?? false;
  }

  async #furnish(host: HomeHost): Promise<void> {
    const cliPluginsExtraDirs = [`${engineFolder("sid")}/cli-plugins`];
    await host.write(DOCKER_SETTINGS, JSON.stringify({ cliPluginsExtraDirs }));
    if (this.has("data disk")) {
      await addDataDisk(host, { mib: DATA_DISK_MIB, ...this.#options.dataDisk });
    }
    await Deno.mkdir(host.path(PROJECTS));
    const gets = (part: Part) => this.has(part) && (host.name === "h1" || part === "engine dns");
    for (const layout of ALL_LAYOUTS.filter(gets)) await addLayout(host, layout);
    for (const neighbour of ALL_NEIGHBOURS.filter(gets)) {
      if (neighbour !== "backup stack") await NEIGHBOURS[neighbour](host);
    }
  }
}

/**
 * Calls `body` with a new home server, and removes it afterwards. If `body` fails, prints the end of
 * each agent's log.
 */
export async function withHomeServer(
  name: string,
  options: HomeServerOptions,
  body: (server: HomeServer) => Promise<void>,
): Promise<void> {
  const server = await HomeServer.up(name, options);
  try {
    await body(server);
  } catch (error) {
    await showLogs(server.lab);
    throw error;
  } finally {
    await keepLogs(server.lab);
    await server.down();
  }
}
