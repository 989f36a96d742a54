/** A lab whose hosts are like the machines that people have. README.md describes the parts. */
import { engineFolder } from "../../../../scripts/fetch_engine.ts";
import { fetchCompose } from "../../../../scripts/fetch_compose.ts";
import { BOOT_HOOK } from "../../../../src/adapters/lab_hosts/boot.ts";
import { FleetLab, keepLogs, showLogs } from "../fleet_lab.ts";
import { bootScript, HOME, PROJECTS } from "./folders.ts";
import { HomeHost } from "./home_host.ts";

export { PROJECTS };

export interface HomeServerOptions {
  /** Default: 1. */
  readonly hosts?: number;
  readonly agentArgs?: readonly string[];
  /** More settings for every engine's `daemon.json`. */
  readonly engineSettings?: Readonly<Record<string, unknown>>;
}

export class HomeServer {
  /** The hosts are in no cluster until `lab.form()` or `fleet init`. */
  readonly lab: FleetLab;
  readonly hosts: readonly HomeHost[];

  private constructor(lab: FleetLab) {
    this.lab = lab;
    this.hosts = lab.lab.hosts.map((host) => new HomeHost(host));
  }

  static async up(name: string, options: HomeServerOptions = {}): Promise<HomeServer> {
    await fetchCompose();
    const server = new HomeServer(
      await FleetLab.up(name, options.hosts ?? 1, {
        agentArgs: [...options.agentArgs ?? []],
        engineSettings: { features: { "containerd-snapshotter": true }, ...options.engineSettings },
        files: () => Promise.resolve({ [BOOT_HOOK]: bootScript() }),
      }),
    );
    try {
      for (const host of server.hosts) await moveIn(host);
    } catch (error) {
      await server.down();
      throw error;
    }
    return server;
  }

  /** @throws FleetError not-found */
  host(name: string): HomeHost {
    return this.hosts[this.lab.lab.hosts.indexOf(this.lab.host(name))]!;
  }

  async down(): Promise<void> {
    await this.lab.down();
  }
}

async function moveIn(host: HomeHost): Promise<void> {
  const cliPluginsExtraDirs = [`${engineFolder("sid")}/cli-plugins`];
  await host.write(`${HOME}/.docker/config.json`, JSON.stringify({ cliPluginsExtraDirs }));
  await Deno.mkdir(host.path(PROJECTS));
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
