import assert from "node:assert/strict";
import { sleep } from "@/src/base/clock.ts";
import { SeededRandom } from "@/src/base/random.ts";
import { initialClusterSpec } from "@/src/core/control/cluster.ts";
import { hasSucceeded } from "@/src/features/stacks/records/model/goals.ts";
import type { DeployRequest } from "@/src/features/stacks/request/request.model.ts";
import type { Deployment } from "@/src/features/stacks/records/model/stack.ts";
import { CLUSTER_DEFAULTS } from "@/src/model/cluster/cluster.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { AsyncTime } from "../async_time.ts";
import { Managers } from "../managers.ts";
import { SimNode } from "../node.ts";
import { StackClient } from "./client.ts";

/** What a task's program does. By default it starts at once, and runs until it is stopped. */
export interface Program {
  /** The seconds after which it ends by itself, with `code` or else with 1. */
  readonly ends?: number;
  readonly code?: number;
  /** The seconds that its image takes to arrive, and that it takes to stop. */
  readonly pull?: number;
  readonly stop?: number;
  /** The state of its health check at its start. */
  readonly health?: "starting" | "unhealthy";
}

/** A small cluster without faults of its own, with the real control loops, agents and routes. */
export class StackWorld {
  readonly time = new AsyncTime();
  readonly managers: Managers;
  readonly nodes: SimNode[];
  readonly client: StackClient;
  /** The programs of images, asked for each task. */
  readonly programs: Record<string, (task: Task) => Program> = {};

  private constructor(nodes: number) {
    const random = new SeededRandom(1);
    const managers = this.managers = new Managers(this.time, random, 3);
    const weather = { calm: true, instant: true };
    const options = { clock: this.time, random, managers, weather };
    this.nodes = Array.from({ length: nodes }, (_, i) => {
      const node = new SimNode(`n${i + 1}`, options);
      this.#runPrograms(node);
      return node;
    });
    this.client = new StackClient(managers, "n1", (work) => this.passWhile(work));
  }

  static async start(nodes = 1): Promise<StackWorld> {
    const world = new StackWorld(nodes);
    world.managers.start();
    await world.passWhile(world.managers.write((tx) => {
      tx.create("cluster", {
        ID: "cluster",
        Spec: initialClusterSpec(undefined),
        RootCA: { CACert: "", JoinTokens: { Worker: "", Manager: "" } },
        DefaultAddrPool: [...CLUSTER_DEFAULTS.addrPool],
        SubnetSize: CLUSTER_DEFAULTS.subnetSize,
        Levels: { kernel: 3 },
      });
      for (const { id } of world.nodes) {
        const Spec = { Labels: {}, Role: "worker", Availability: "active" } as const;
        tx.create("node", { ID: id, Spec, Status: { State: "unknown" }, Role: "worker" });
      }
    }));
    for (const node of world.nodes) node.start();
    await world.pass(1);
    return world;
  }

  #runPrograms({ executor }: SimNode): void {
    const of = (task: Task) => this.programs[task.Spec.ContainerSpec!.Image!]?.(task) ?? {};
    const wait = async (seconds: number | undefined, signal: AbortSignal) => {
      if (seconds) await sleep(this.time, seconds * 1000, signal);
    };
    executor.beforePrepare = (task, signal) => wait(of(task).pull, signal);
    executor.beforeStart = () => {};
    executor.beforeStop = (task, signal) => wait(of(task).stop, signal);
    executor.onRun = (task) => {
      const { ends, code = 1 } = of(task);
      if (ends !== undefined) this.time.after(ends * 1000, () => executor.end(task.ID, { code }));
    };
    const controllerOf = executor.controller.bind(executor);
    executor.controller = (task) => {
      const controller = controllerOf(task);
      const facts = controller.facts.bind(controller);
      controller.facts = async () => {
        const state = executor.programs.get(task.ID)?.state === "running" && of(task).health;
        return { ...await facts(), ...(state && { health: { state } }) };
      };
      return controller;
    };
  }

  get store() {
    return this.managers.truth;
  }

  get seconds(): number {
    return this.time.monotonic() / 1000;
  }

  async pass(seconds: number, stop?: () => boolean): Promise<void> {
    await this.time.pass(seconds * 1000, stop);
    assert.equal(this.managers.failure, undefined);
  }

  async passWhile<T>(work: Promise<T>): Promise<T> {
    let isOver = false;
    work.catch(() => {}).finally(() => isOver = true);
    await this.pass(120, () => isOver);
    assert.ok(isOver, "the work does not end");
    return await work;
  }

  /** Submits a file for the stack `shop`. */
  async deploy(File: string, more: Partial<DeployRequest> = {}): Promise<Deployment> {
    return (await this.client.deploy("shop", { File, ...more })).Deployment!;
  }

  record({ ID }: Pick<Deployment, "ID">): Deployment {
    return this.store.get("deployment", ID)!;
  }

  /** Waits as a client does. `seconds` is the length of the wait, rounded. */
  async follow(first: Deployment): Promise<{ ok: boolean; seconds: number }> {
    const began = this.seconds;
    const isOk = () => hasSucceeded(this.record(first), first.Goal);
    const isOver = () => isOk() || this.record(first).Result !== "deploying";
    await this.pass(first.TimeoutMs / 1000 + 120, isOver);
    assert.ok(isOver(), `${first.ID} gets no verdict`);
    return { ok: isOk(), seconds: Math.round(this.seconds - began) };
  }

  /** The images of a service's running tasks, sorted. */
  running(service: string): string[] {
    return [...this.store.all("task")]
      .filter((task) => task.ServiceAnnotations?.Name === service)
      .filter(({ Status }) => Status.State === "running")
      .map(({ Spec }) => Spec.ContainerSpec!.Image!).sort();
  }

  /** Reports the result of the health checks of all running tasks. */
  async setHealth(Message: "started" | "unhealthy"): Promise<void> {
    await this.passWhile(this.managers.write((tx) => {
      for (const task of [...tx.all("task")]) {
        if (task.Status.State !== "running") continue;
        tx.update("task", { ...task, Status: { ...task.Status, Message } });
      }
    }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const node of this.nodes) node.stop();
    await this.passWhile(
      Promise.all([...this.nodes.map((node) => node.settled()), this.managers.stop()]),
    );
  }
}
