/** Runs the command line against the real API of a cluster in memory. */
import { type Answer, FakeAgent, refusal, type SeenRequest } from "@/cli/testing/fake_agent.ts";
import { type FakeEnvironmentOptions, NOW, runFleet } from "@/cli/testing/fake_environment.ts";
import type { Backend } from "@/src/api/backend.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { advance } from "@/src/features/stacks/deploy/core/deployment_step.ts";
import type { Write } from "@/src/features/stacks/writes/write.model.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { Service } from "@/src/model/services/service.ts";
import { api } from "../scenario/cluster_api.ts";
import { makeTask } from "./make_task.ts";
import { advanceOperations } from "@/src/features/stacks/operations/core/records.ts";
import { wantsNoTasks } from "@/src/model/services/stopped.ts";
import { isOnlyCreated } from "@/src/model/containers/kept_containers.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";

/** The paths that the front passes to the engine. */
const ENGINE_PATH = /^\/(containers|images|distribution|volumes)\b/;
/** The leader's clock advances by this much whenever a client waits for a deployment. */
const STEP_MS = 10_000;

interface Options {
  /** The engine's answer to a path without its query. By default, the engine has nothing. */
  readonly engine?: (path: string) => Response | unknown;
  /** Answers a client's request in place of the API, unless it returns undefined. */
  readonly answer?: Answer;
  /** The engine's own networks. */
  readonly networks?: readonly unknown[];
  readonly backend?: Partial<Backend>;
  /** The path of the manager's socket; by default a new one. */
  readonly socket?: string;
  /** The error with which all tasks fail. Without it, they run. */
  readonly taskError?: string;
}

/**
 * A manager on a unix socket, with the real routes, control methods and verdicts. Its tasks start
 * and its time passes only while a client follows a deployment.
 */
export class CliCluster implements AsyncDisposable {
  readonly api: ReturnType<typeof api>;
  readonly agent: FakeAgent;
  /** Answers the commands' requests. A test can replace it by the API of an account. */
  app: (request: Request) => Promise<Response>;
  /** The changes that deployments have made, in their order. */
  readonly writes: Write[] = [];
  readonly #options: Options;
  /** Ends the requests that still wait for a change. */
  readonly #closed = new AbortController();
  #nowMs = NOW;

  constructor(options: Options = {}) {
    this.#options = options;
    this.api = api({
      ...{ networks: options.networks ?? [], backend: options.backend ?? {} },
      leaderNow: () => this.#nowMs,
      answer: (target) => this.#engine(target.replace(/^\/v1\.\d+|\?.*/g, "")),
    });
    const { backend } = this.api;
    const { call } = backend;
    backend.call = async (method, args, ...rest) => {
      const result = await call(method, args, ...rest);
      if (method === "stack.deploy") {
        this.writes.push(...(args as ControlArgs<"stack.deploy">).writes ?? []);
      }
      return result;
    };
    this.describe({
      ...{ Hostname: "h1", Levels: OWN_LEVELS },
      Platform: { Architecture: "x86_64", OS: "linux" },
      Resources: { NanoCPUs: 8e9, MemoryBytes: 2 ** 34 },
    });
    this.app = this.api.app;
    this.agent = new FakeAgent(
      async (request) => await options.answer?.(request) ?? this.#serve(request),
      options.socket,
    );
  }

  /** Changes what the node reports about itself. */
  describe(more: NonNullable<Node["Description"]>): void {
    this.api.write((tx) => {
      const node = tx.get("node", "node1")!;
      const Status = { ...node.Status, State: "ready" } as const;
      tx.update("node", { ...node, Status, Description: { ...node.Description, ...more } });
    });
  }

  /** Runs a command. The words of a text are separated by spaces. */
  fleet(
    command: string | readonly string[],
    options: FakeEnvironmentOptions = {},
  ): ReturnType<typeof runFleet> {
    const words = typeof command === "string" ? command.split(" ").filter(Boolean) : command;
    return runFleet(words, { ...options, host: this.agent.host });
  }

  /** Lets time pass until the deployment of this version has ended. */
  finish(stack: string, version: number): void {
    this.#work(stack, String(version), Infinity);
  }

  service(name: string): Service | undefined {
    return this.api.store.byName("service", name);
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#closed.abort();
    return this.agent[Symbol.asyncDispose]();
  }

  #engine(path: string): Response | undefined {
    const value = this.#options.engine?.(path);
    if (value !== undefined) return value instanceof Response ? value : Response.json(value);
    if (path === "/containers/json") return Response.json([]);
    // A pull fails without a reason, so that a deployment leaves it to its tasks.
    if (path === "/images/create") return Response.json({}, { status: 500 });
    if (path.startsWith("/distribution")) return refusal(404, "no registry here");
    return ENGINE_PATH.test(path) ? refusal(404, "not found") : undefined;
  }

  async #serve({ method, path, query, headers, body }: SeenRequest): Promise<Response> {
    if (ENGINE_PATH.test(path)) return this.#engine(path)!;
    const [, stack, version] = /^\/fleet\/stacks\/(.+)\/deployments\/(.+)/.exec(path) ?? [];
    if (stack) this.#work(stack, version!, Number(query["after"] ?? -1));
    const [, id] = /^\/fleet\/operations\/(.+)/.exec(path) ?? [];
    const isOld = () => this.api.store.get("job", id!)!.Version.Index <= Number(query["after"]);
    while (id && isOld()) this.#pass();
    return await this.app(
      new Request(`http://fleet${path}?${new URLSearchParams(query)}`, {
        ...{ method, headers, signal: this.#closed.signal },
        body: body === undefined || typeof body === "string" ? body ?? null : JSON.stringify(body),
      }),
    );
  }

  /** Lets time pass until the deployment has news for the client. */
  #work(stack: string, version: string, after: number): void {
    const { store, write } = this.api;
    const record = () =>
      [...store.all("deployment")].find(({ ID, Stack }) =>
        Stack === stack && ID.slice(stack.length + 1) === version
      );
    for (let job = record(); job && job.Step !== "done" && job.Version.Index <= after;) {
      const { ID } = job;
      this.#pass();
      write((tx) => advance(tx, ID));
      job = record();
    }
  }

  #pass(): void {
    this.api.write((tx) => this.#runTasks(tx));
    this.#nowMs += STEP_MS;
    this.api.write((tx) => advanceOperations({ tx, newId: () => crypto.randomUUID() }));
  }

  /** Gives each service one task with its current spec. */
  #runTasks(tx: Transaction): void {
    const [Timestamp, Err] = [timeText(tx.nowMs), this.#options.taskError];
    for (const { ID, ServiceID = "" } of [...tx.all("task")]) {
      if (!tx.get("service", ServiceID)) tx.remove("task", ID);
    }
    for (const service of [...tx.all("service")]) {
      const { ID: ServiceID, Spec, SpecVersion } = service;
      const id = `${Spec.Name}-${SpecVersion?.Index}`;
      if (tx.get("task", id)) continue;
      for (const { ID } of [...tx.tasksOfService(ServiceID)]) tx.remove("task", ID);
      if (wantsNoTasks(Spec) && !isOnlyCreated(service)) continue;
      const { Version: _, CreatedAt: __, UpdatedAt: ___, ...task } = makeTask(id, {
        ...{ ServiceID, Spec: Spec.TaskTemplate!, ...(SpecVersion && { SpecVersion }) },
        ServiceAnnotations: { Name: Spec.Name!, Labels: Spec.Labels ?? {} },
        Status: {
          Timestamp,
          Message: "",
          ...Err ? { State: "failed", Err } : { State: "running" },
        },
      });
      tx.create("task", task);
    }
  }
}
