/** The machines on which one program runs projects: Compose on one, or fleet on a cluster. */
import { until } from "../../../support/until.ts";
import type { FleetLab } from "../fleet_lab.ts";
import { powerOn, type Start } from "../home_server/events.ts";
import type { HomeHost } from "../home_server/home_host.ts";
import type { Container } from "./containers.ts";

interface Task {
  readonly ID: string;
  readonly DesiredState: string;
  readonly Status: { readonly State: string };
}

const ENDED = ["complete", "shutdown", "failed", "rejected", "remove", "orphaned"];

export class Site {
  readonly program: "docker" | "fleet";
  /** The person types on the first one, which has the project's files. */
  readonly hosts: readonly [HomeHost, ...HomeHost[]];
  readonly #lab: FleetLab;

  constructor(lab: FleetLab, program: Site["program"], hosts: Site["hosts"]) {
    this.#lab = lab;
    this.program = program;
    this.hosts = hosts;
  }

  async setUp(): Promise<void> {
    const [{ name, address, labHost }, ...others] = this.hosts;
    if (this.program === "docker") return await labHost.stop("agent");
    await this.#lab.fleet(name, "init", "--advertise-addr", address);
    const swarm = await this.#lab.get<{ JoinTokens: { Worker: string } }>(name, "/swarm");
    for (const other of others) {
      await this.#lab.fleet(other.name, "join", "--token", swarm.JoinTokens.Worker, address);
    }
    await this.#ready();
  }

  async prune(): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.sh("docker system prune -f")));
  }

  /** As an upgrade of Docker's package does. */
  async restartEngines(): Promise<void> {
    await Promise.all(this.hosts.map(async ({ labHost }) => {
      await labHost.stop("dockerd");
      await labHost.startEngine();
    }));
    await this.#ready();
  }

  /** A power cut of all machines. */
  async reboot(): Promise<void> {
    await Promise.all(this.hosts.map(({ labHost }) => labHost.crash()));
    const order: Start[] = this.program === "fleet" ? ["engine", "agent"] : ["engine"];
    await Promise.all(this.hosts.map((host) => powerOn(host, order)));
    await this.#ready();
  }

  /** Whether the program has work left that would change a project's containers. */
  async isBusy(project: string, containers: readonly Container[]): Promise<boolean> {
    const isPassing = ({ service, state }: Container) =>
      state === "restarting" || state === "removing" || (service === "job" && state === "running");
    if (containers.some(isPassing)) return true;
    if (this.program === "docker") return false;
    const label = [`com.docker.stack.namespace=${project}`];
    const query = `?filters=${encodeURIComponent(JSON.stringify({ label }))}`;
    const tasks = await this.#get<Task[]>(`/tasks${query}`);
    const running = containers.filter(({ state }) => state === "running").map(({ task }) => task);
    const wanted = tasks.filter(({ DesiredState, Status }) =>
      !ENDED.includes(DesiredState) && !ENDED.includes(Status.State)
    );
    return wanted.length !== running.length ||
      wanted.some(({ ID, Status }) => Status.State !== "running" || !running.includes(ID));
  }

  async #ready(): Promise<void> {
    if (this.program === "docker") return;
    await until("all nodes are ready", async () => {
      const nodes = await this.#get<{ Status: { State: string } }[]>("/nodes");
      return nodes.filter(({ Status }) => Status.State === "ready").length === this.hosts.length;
    });
  }

  #get<T>(path: string): Promise<T> {
    return this.#lab.get<T>(this.hosts[0].name, path);
  }
}
