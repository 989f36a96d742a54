/** The commands of the simulated person. Each takes the routes that the command line takes. */
import type { ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import type { FailoverPlans } from "@/src/features/volumes/standby/failover_plan.model.ts";
import type { NodeSpec } from "@/src/model/nodes/node.ts";
import type { Problem, ProblemList } from "@/src/model/problem.ts";
import type { Machine } from "./machine.ts";
import type { AppOptions } from "./options.ts";
import { Refusal, Terminal } from "./terminal.ts";
import type { World } from "./world.ts";
import { dropOtherManagers } from "@/src/roles/manager/force_new_cluster.ts";

/** `fleet stack failover` waits this long until the other of two managers counts as down. */
const DOWN_WITHIN_MS = 180_000;

export class Person {
  readonly terminal: Terminal;
  #versions = 0;

  constructor(readonly world: World) {
    this.terminal = new Terminal(world);
  }

  /** A manager that runs, if possible one with a leader. */
  get #desk(): Machine {
    const { world, world: { quorum } } = this;
    const running = quorum.managers.filter(({ hasAgent }) => hasAgent);
    const led = running.filter((machine) => quorum.hasLeader(machine));
    if (running.length === 0) throw new Refusal("no manager runs");
    return world.pick(led.length > 0 ? led : running);
  }

  status(machine = this.#desk): Promise<ClusterStatus> {
    return this.terminal.ask(machine, "GET", "/fleet/status");
  }

  async problems(): Promise<readonly Problem[]> {
    return (await this.terminal.ask<ProblemList>(this.#desk, "GET", "/fleet/problems")).Problems;
  }

  /** Posts to a route of the stack, such as `move`. */
  stack(app: string, verb: string, body?: unknown): Promise<unknown> {
    return this.terminal.ask(this.#desk, "POST", `/fleet/stacks/${app}/${verb}`, body);
  }

  /** Deploys a new version. Each version has a higher tag. */
  deploy(app: AppOptions, { isSafe = false, isBroken = false } = {}): Promise<unknown> {
    const image = `${isBroken ? "broken" : "app"}:${++this.#versions}`;
    const home = this.world.machines[app.home]!;
    const Folder = { Path: `/srv/${app.name}`, Home: "/root", Node: home.id };
    const request = { File: composeFile(app, image), Folder, Resolve: "never", Prune: true };
    return this.stack(app.name, "deploy", { ...request, Safe: isSafe, TimeoutMs: 120_000 });
  }

  operate(app: string, Kind: "stop" | "start" | "restart"): Promise<unknown> {
    const Services = [...this.world.managers.truth.all("service")]
      .filter(({ Spec }) => Spec.Name!.startsWith(`${app}_`)).map(({ ID }) => ({ ID }));
    return this.terminal.ask(this.#desk, "POST", "/fleet/operations", { Kind, Services });
  }

  async changeNode({ id, name }: Machine, change: NodeSpec): Promise<void> {
    const { world } = this;
    world.trace(`$ node update ${name} ${JSON.stringify(change)}`);
    await world.passWhile(world.managers.write((tx) => {
      const node = tx.get("node", id)!;
      const Spec = { ...node.Spec, ...change };
      tx.update("node", { ...node, Spec, Role: Spec.Role! });
    }));
  }

  /** `fleet stack failover`. @throws Refusal */
  async failOver(app: string): Promise<void> {
    const { world, terminal } = this;
    const desk = this.#desk;
    const { Leader, Apps } = await terminal.ask<FailoverPlans>(desk, "GET", "/fleet/failovers");
    const plan = Apps.find(({ App }) => App === app)!;
    if (plan.Kind === "refused") throw new Refusal(plan.Reason);
    if (Leader.Kind === "one-of-two") {
      await this.#continueAlone(desk);
      const lost = world.machine(Leader.Lost);
      const stateOfLost = () => world.managers.truth.get("node", lost.id)!.Status.State;
      await world.passUntil(DOWN_WITHIN_MS, () => stateOfLost() === "down");
    }
    await terminal.ask(desk, "POST", `/fleet/stacks/${app}/failover`);
  }

  async #continueAlone(machine: Machine): Promise<void> {
    const { world, world: { quorum, managers } } = this;
    for (const other of quorum.managers) if (other !== machine) quorum.remove(other);
    await world.passWhile(machine.stopAgent());
    machine.startAgent();
    await world.passUntil(Infinity, () => quorum.leader !== undefined);
    await world.passWhile(managers.write((tx) => dropOtherManagers(tx, machine.id)));
  }

  async #rollBack(app: string, From: number): Promise<void> {
    const path = `/fleet/stacks/${app}/versions/${From}`;
    const { File } = await this.terminal.ask<{ File: string }>(this.#desk, "GET", path);
    await this.stack(app, "deploy", { File, From, Safe: false, Resolve: "never" });
  }

  /** The person accepts the loss that the advice has named. */
  async #restoreAside(id: string, Node: string): Promise<void> {
    const { world } = this;
    world.writes.forget(world.options.apps.find(({ name }) => id.includes(name))!.name);
    const path = `/fleet/volumes/${encodeURIComponent(id)}/restore`;
    await this.terminal.ask(this.#desk, "POST", path, { Node });
  }

  /** Types a command that fleet has named. @throws Refusal */
  async type(command: string): Promise<void> {
    const { world } = this;
    const [, noun, verb, ...words] = command.replaceAll("'", "").split(" ");
    const app = words[0] ?? "";
    world.trace(`$ ${command}`);
    switch (`${noun} ${verb}`) {
      case "stack failover":
        return await this.failOver(app);
      case "stack move":
        return void await this.stack(app, "move", { Node: words[1] });
      case "stack cancel":
        return void await this.stack(app, "jobs/cancel");
      case "stack rollback":
        return await this.#rollBack(words.at(-1)!, Number(words[words.indexOf("--to") + 1]));
      case "volume restore":
        return await this.#restoreAside(words.at(-1)!, words[words.indexOf("--node") + 1]!);
      case "volume reset":
        for (const name of words) {
          world.writes.forget(name);
          await world.passWhile(world.managers.call("volume.reset", { name }));
        }
        return;
      default:
        world.expect(false, `the simulated person does not know the command "${command}"`);
    }
  }
}

export const servicesOf = ({ name }: AppOptions): string[] => [`${name}_db`, `${name}_web`];

function composeFile(
  { name, data, gibibytes, isWebIndependent }: AppOptions,
  image: string,
): string {
  const volume = data === "volume" || data === "both" ? ["data:/data"] : [];
  const folder = data === "folder" || data === "both" ? [`/srv/${name}/files:/files`] : [];
  const deploy = { resources: { reservations: { memory: `${gibibytes}g` } } };
  return JSON.stringify({
    "x-fleet-rules": "compose",
    services: {
      db: {
        image,
        restart: "always",
        volumes: data === "folder" ? folder : volume,
        ...(gibibytes > 0 && { deploy }),
      },
      web: {
        image,
        restart: "always",
        depends_on: isWebIndependent ? [] : ["db"],
        volumes: data === "both" ? folder : [],
      },
    },
    volumes: volume.length > 0 ? { data: {} } : {},
  });
}
