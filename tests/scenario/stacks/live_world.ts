/** The command line and the dashboard's code on a simulated cluster, whose time passes while they wait. */
import { setImmediate } from "node:timers/promises";
import { FakeAgent, refusal, type SeenRequest } from "@/cli/testing/fake_agent.ts";
import { runFleet } from "@/cli/testing/fake_environment.ts";
import type { Backend } from "@/src/api/backend.ts";
import type { Person } from "@/src/model/access/person.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { StackWorld } from "../../sim/control/stacks/world.ts";
import { api } from "../cluster_api.ts";

export class LiveWorld implements AsyncDisposable {
  /** What the programs have seen, such as `stop web`, `end web` and `run web`. */
  readonly events: string[] = [];
  /** Who sends the requests. By default, somebody with all rights. */
  person: Person | undefined;
  readonly #api: ReturnType<typeof api>;
  readonly #agent: FakeAgent;
  #waits = 0;

  private constructor(readonly sim: StackWorld) {
    const backend: Partial<Backend> = {
      read: (look) => Promise.resolve({ value: look(sim.store, Date.now()), stale: false }),
      call: (method, args) => {
        this.#waits++;
        return sim.managers.call(method, args).finally(() => this.#waits--);
      },
      watch: (listener) => {
        this.#waits++;
        const end = sim.store.onApply(listener);
        return () => void (this.#waits--, end());
      },
    };
    this.#api = api({ backend });
    // The history of events watches the store for good.
    this.#waits = 0;
    this.#agent = new FakeAgent(async ({ method, path, query, body }) => {
      if (path === "/containers/json" || path.endsWith("/entrances")) return [];
      return path.endsWith("/served")
        ? refusal(404, "page not found")
        : this.#serve(method, `${path}?${new URLSearchParams(query)}`, body);
    });
    const note = (what: string, { ServiceAnnotations }: Task) =>
      this.events.push(`${what} ${ServiceAnnotations!.Name!.replace("shop_", "")}`);
    for (const { executor } of sim.nodes) {
      const { beforeStop, onRun } = executor;
      executor.onRun = (task) => void (note("run", task), onRun(task));
      executor.beforeStop = async (task, signal, graceMs) => {
        if (executor.programs.get(task.ID)?.state !== "running") return;
        note(graceMs === undefined ? "stop" : `stop within ${graceMs / 1000} s`, task);
        if (graceMs !== 0) await beforeStop(task, signal, graceMs);
        note("end", task);
      };
    }
  }

  /** Deploys the services as the stack `shop`. The image `app:1` takes 3 s to stop. */
  static async start(services: object, nodes = 1): Promise<LiveWorld> {
    const world = new LiveWorld(await StackWorld.start(nodes));
    world.sim.programs["app:1"] = () => ({ stop: 3 });
    await world.sim.passWhile(
      world.sim.managers.write((tx) =>
        tx.create("network", { ID: "none", Spec: { Name: "none", Driver: { Name: "null" } } })
      ),
    );
    await world.deploy(services);
    return world;
  }

  async deploy(services: object): Promise<void> {
    await this.sim.follow(
      await this.sim.deploy(JSON.stringify({ "x-fleet-rules": "compose", services })),
    );
    await this.sim.pass(20);
    this.events.length = 0;
  }

  /** The requests that the command line has made. */
  get requests(): readonly SeenRequest[] {
    return this.#agent.requests;
  }

  service(key: string): Service {
    return this.sim.store.byName("service", `shop_${key}`)!;
  }

  /** The ids of the containers that run. */
  containers(): string[] {
    return this.sim.nodes.flatMap(({ executor }) => executor.running()).sort();
  }

  async fleet(line: string): Promise<{ code: number; text: string }> {
    const { code, out, err } = await this.#while(
      runFleet(line.split(" "), { host: this.#agent.host }),
    );
    return { code, text: out + err };
  }

  /** The dashboard's way to send a request. @throws the message of a refusal */
  send = async <T>(method: string, path: string, body?: unknown): Promise<T> => {
    const response = await this.#while(this.#serve(method, path.replace(/^\/api/, ""), body));
    const answer = JSON.parse(await response.text() || "null");
    if (response.ok) return answer;
    throw new Error(answer.message);
  };

  #serve(method: string, path: string, body: unknown): Promise<Response> {
    const headers = { "content-type": "application/json" };
    const app = this.person ? this.#api.appOf(this.person.name, this.person) : this.#api.app;
    return app(
      new Request(`http://fleet${path}`, {
        method,
        headers,
        body: body === undefined ? null : JSON.stringify(body),
      }),
    );
  }

  async #while<T>(work: Promise<T>): Promise<T> {
    let isOver = false;
    work.catch(() => {}).finally(() => isOver = true);
    for (; !isOver; await setImmediate()) {
      if (this.#waits > 0) await this.sim.pass(1, () => this.#waits === 0);
    }
    return await work;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#agent[Symbol.asyncDispose]();
    await this.sim[Symbol.asyncDispose]();
  }
}
