/** One project on one site: it takes a script's steps, and reports what they have led to. */
import { until } from "../../../support/until.ts";
import type { HomeHost } from "../home_server/home_host.ts";
import { PROJECTS } from "../home_server/home_server.ts";
import { type Container, containersOf, execIn } from "./containers.ts";
import type { Fact } from "./differences.ts";
import { fieldFacts } from "./fields.ts";
import { registryOf } from "./outsider.ts";
import { factsIn, insideProbe, portProbe } from "./probes.ts";
import { filesOf, type Project, type Service, SERVICES, type Trait } from "./project.ts";
import { type ServiceEvent, type Step, verbOf } from "./script.ts";
import type { Site } from "./site.ts";

/** What all sides of one script have in common. */
export interface Setting {
  readonly name: string;
  /** The value of the variable PORTS. */
  readonly ports: string;
  /** All servers that the script ever has. */
  readonly servers: readonly Service[];
  /** All traits that the script ever has. */
  readonly traits: readonly Trait[];
  readonly outsider: HomeHost;
}

/** The standard output of these is the same everywhere, apart from the order of its lines. */
const PRINTING = ["run", "exec", "ps", "config", "logs"];
const KILLED = 137;

const isRunning = ({ state }: Container) => state === "running";

export class Side {
  readonly site: Site;
  /** The output of the last command, for reports. */
  said = "";
  /** The services that ran at the end of the last step. */
  running: readonly Service[] = [];
  readonly #setting: Setting;
  readonly #folder: string;
  #files: Record<string, string> = {};
  #builds = 0;
  /** The ids and starts of the containers that have run in earlier steps. */
  readonly #known = new Set<string>();

  constructor(site: Site, setting: Setting) {
    this.site = site;
    this.#setting = setting;
    this.#folder = `${PROJECTS}/${setting.name}`;
  }

  /** Writes the files that have changed, in place. */
  async write(project: Project): Promise<void> {
    const files = filesOf(project);
    for (const [file, text] of Object.entries(files)) {
      if (this.#files[file] !== text) {
        await this.site.hosts[0].write(`${this.#folder}/${file}`, text);
      }
    }
    this.#files = files;
  }

  /** Returns the facts of a command itself. A command is killed after `timeoutMs`. */
  async take(step: Step, timeoutMs: number): Promise<Fact[]> {
    this.said = "";
    if (step.kind === "compose") return await this.#command(step, timeoutMs);
    if (step.kind === "prune") await this.site.prune();
    else if (step.kind === "restart-engine") await this.site.restartEngines();
    else if (step.kind === "reboot") await this.site.reboot();
    else if (step.kind === "rebuild-own-image") await this.buildOwnImage();
    else if ("service" in step && !("traits" in step)) await this.#event(step.kind, step.service);
    return [];
  }

  async buildOwnImage(): Promise<void> {
    await this.site.hosts[0].sh(`docker build -q -t ${this.#setting.name}-own -`, {
      stdin: `FROM busybox:latest\nENV OWN=${++this.#builds}\n`,
      env: { DOCKER_BUILDKIT: "0" },
    });
  }

  /** Another project has built an image of the same name, which is no longer in the engine. */
  async buildAsOtherProject(): Promise<void> {
    const { program, hosts: [host] } = this.site;
    const [cwd, image] = [`${this.#folder}-other`, `${this.#setting.name}-shared`];
    await host.writeProject(cwd, { services: { web: { image, build: "." } } });
    await host.write(`${cwd}/Dockerfile`, `FROM busybox:latest\nENV OTHER=${image}\n`);
    await host.sh(`${program} compose build; docker rmi -f "$(docker images -q ${image})"`, {
      ...{ cwd, env: { DOCKER_BUILDKIT: "0" } },
    });
  }

  containers(): Promise<Container[]> {
    return containersOf(this.site.hosts, this.#setting.name);
  }

  isBusy(containers: readonly Container[]): Promise<boolean> {
    return this.site.isBusy(this.#setting.name, containers);
  }

  /** The containers that run, their fields, and which have started or were replaced in this step. */
  outerFacts(containers: readonly Container[]): Fact[] {
    const isNew = (name: string | undefined) => name !== undefined && !this.#known.has(name);
    const runs = containers.filter(({ service, start }) => service === "job" && isNew(start));
    return [
      ...counts("running", containers),
      { aspect: "runs", service: "job", value: String(runs.length) },
      ...containers.filter(isRunning).map(({ service, id, start }): Fact => ({
        ...{ aspect: "container", service },
        value: isNew(id) ? "new" : isNew(start) ? "restarted" : "untouched",
      })),
      ...containers.filter(isRunning).flatMap(({ service, inspection, host }) =>
        fieldFacts(service, inspection, {
          HOST: host.labHost.layout.folder,
          PROJECT: this.#setting.name,
        })
      ),
    ];
  }

  /** @throws Error if a container ends meanwhile */
  async innerFacts(containers: readonly Container[], step: number): Promise<Fact[]> {
    const { name: project, servers, traits, ports, outsider } = this.#setting;
    const [host] = this.site.hosts;
    const visit = async (visitor: HomeHost, address: string, from: string) => {
      const probe = portProbe(address, ports, servers, from);
      return factsIn((await visitor.run(["busybox", "sh", "-c", probe])).stdout);
    };
    const facts = await Promise.all([
      ...traits.includes("port") || traits.includes("local-port")
        ? [visit(host, "127.0.0.1", "its-host"), visit(outsider, host.address, "outside")]
        : [],
      ...containers.filter(isRunning).map(async (container) => {
        const { service } = container;
        const probe = insideProbe({ project, service, servers, traits, step });
        return factsIn(await execIn(container, probe), service);
      }),
    ]);
    return facts.flat();
  }

  /** Ends a step: from now on, these containers and starts are not new. */
  remember(containers: readonly Container[]): void {
    this.running = containers.filter(isRunning).map(({ service }) => service);
    for (const { id, start } of containers) if (start) this.#known.add(id).add(start);
  }

  /** Removes the project's containers and networks. Its volumes and folders end with the lab. */
  async remove(): Promise<void> {
    const { name } = this.#setting;
    const { program, hosts: [host] } = this.site;
    await host.try(
      program === "fleet" ? `fleet stack rm --yes ${name}` : `docker compose -p ${name} down -t 0`,
    );
    await until(`${name} is gone`, async () => !(await this.containers()).some(isRunning));
  }

  async #command(step: Step & { kind: "compose" }, timeoutMs: number): Promise<Fact[]> {
    const { ports, outsider } = this.#setting;
    const { program, hosts: [host] } = this.site;
    // `start --wait` is newer than the lab's Compose.
    const args = program === "docker" && step.args[0] === "start" && step.args.includes("--wait")
      ? ["up", "--no-recreate", ...step.args.slice(1)]
      : step.args;
    const { code, stdout, stderr } = await host.run([program, "compose", ...args], {
      ...{ cwd: this.#folder, timeoutMs },
      env: {
        REGISTRY: registryOf(outsider),
        PORTS: ports,
        FROM_SHELL: "yes",
        DOCKER_BUILDKIT: "0",
      },
    });
    this.said = stdout + stderr;
    const lines = stdout.split("\n").filter(Boolean).sort().join(", ");
    return [
      { aspect: "exit code", value: code === KILLED ? "hangs" : String(code) },
      ...PRINTING.includes(verbOf(step)) ? [{ aspect: "output", value: lines } as const] : [],
      ...counts("running at return", await this.containers()),
    ];
  }

  async #event(event: ServiceEvent, service: Service): Promise<void> {
    const folder = `${this.#folder}/${service}-data`;
    if (event === "unpack-folder" || event === "empty-folder") {
      const change = event === "empty-folder"
        ? `find ${folder} -mindepth 1 -delete`
        : `mkdir ${folder}.new; tar -C ${folder} -c . | tar -C ${folder}.new -x
rm -r ${folder}; mv ${folder}.new ${folder}`;
      await this.site.hosts[0].sh(`[ -d ${folder} ] || exit 0\n${change}`);
      return;
    }
    const hit = (await this.containers()).filter((c) => c.service === service && isRunning(c));
    await Promise.all(hit.map(({ host, id }) =>
      host.sh(
        {
          "crash": `docker exec -d ${id} kill -USR1 1`,
          "finish": `docker exec -d ${id} kill -USR2 1`,
          "docker-stop": `docker stop ${id}`,
          "docker-rm": `docker rm -f ${id}`,
        }[event],
      )
    ));
    await until(`${service} has ended`, async () => {
      const running = (await this.containers()).filter(isRunning);
      return !running.some(({ start }) => hit.some((old) => old.start === start));
    });
  }
}

function counts(aspect: Fact["aspect"], containers: readonly Container[]): Fact[] {
  return SERVICES.filter((service) => service !== "job").map((service) => ({
    ...{ aspect, service },
    value: String(containers.filter((c) => c.service === service && isRunning(c)).length),
  }));
}
