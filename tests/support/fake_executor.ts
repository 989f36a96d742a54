import { createHash } from "node:crypto";
import { FleetError } from "@/src/base/errors.ts";
import {
  type Controller,
  type Exit,
  type TaskFacts,
  TemporaryError,
} from "@/src/core/task/controller.ts";
import type { NodeDescription } from "@/src/model/nodes/node.ts";
import type { StopGrace, Task } from "@/src/model/tasks/task.ts";
import type { AgentExecutor } from "@/src/roles/agent/agent_ports.ts";

/** A container id in the engine's format. Managers refuse ids in other formats. */
export const fakeContainerId = (taskId: string): string =>
  createHash("sha256").update(taskId).digest("hex");

/** The state of one task on the node. */
export interface FakeProgram {
  state: "created" | "running" | "ended";
  exit: Exit;
  starts: number;
  /** Whether the engine refuses a start by hand, and whether it has refused one. */
  isBarred?: boolean;
  isStartAsked?: boolean;
  /** The `RevivedAt` of the task for which the program was last prepared. */
  life?: string | undefined;
  /** Tells the controller that waits for the program's end. */
  onEnd?: (exit: Exit) => void;
}

/**
 * A node without Docker. The test can delay or fail the steps of a task, end programs, and make the
 * engine unavailable. Like an engine, the executor outlives the agents that use it.
 */
export class FakeExecutor implements AgentExecutor {
  readonly programs = new Map<string, FakeProgram>();
  description: NodeDescription = { Hostname: "fake", Resources: { NanoCPUs: 2e9 } };
  /**
   * Awaited while a task is prepared. If the hook throws, the task is rejected, unless the error is
   * a {@link TemporaryError}.
   */
  beforePrepare: (task: Task, signal: AbortSignal) => Promise<void> | void = () => {};
  beforeStart: (task: Task, signal: AbortSignal) => Promise<void> | void = () => {};
  /** Awaited while a program already runs, like a health check. If it throws, the task fails. */
  afterStart: (task: Task, signal: AbortSignal) => Promise<void> | void = () => {};
  /** Called at the moment when a program begins to run, and when it ends. */
  onRun: (task: Task) => void = () => {};
  onEnd: (taskId: string) => void = () => {};
  /** Awaited before a program is stopped. */
  beforeStop: (task: Task, signal: AbortSignal, graceMs?: number) => Promise<void> | void =
    () => {};
  #up = true;
  readonly #comesUp: (() => void)[] = [];

  get isUp(): boolean {
    return this.#up;
  }

  goDown(): void {
    for (const id of this.programs.keys()) this.end(id, { code: 143 });
    this.#up = false;
  }

  comeUp(): void {
    this.#up = true;
    for (const wake of this.#comesUp.splice(0)) wake();
  }

  /** Ends the program as if it had exited by itself. */
  end(taskId: string, exit: Exit): void {
    const program = this.programs.get(taskId);
    if (program?.state !== "running") return;
    program.state = "ended";
    program.exit = exit;
    this.onEnd(taskId);
    program.onEnd?.(exit);
  }

  /** Starts an ended program again, as `docker start` does. */
  startByHand(taskId: string): void {
    const program = this.programs.get(taskId)!;
    program.isStartAsked = !!program.isBarred;
    if (program.isBarred) return;
    program.state = "running";
    // The count is also the process id, which a first run lacks.
    program.starts = Math.max(2, program.starts + 1);
  }

  running(): string[] {
    return [...this.programs].filter(([, { state }]) => state === "running").map(([id]) => id)
      .sort();
  }

  async run(signal: AbortSignal): Promise<void> {
    if (signal.aborted) return;
    await new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
  }

  async ping(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if (!this.#up) throw new FleetError("unavailable", "no engine answers");
  }

  async describe(signal: AbortSignal): Promise<NodeDescription> {
    await this.ping(signal);
    return this.description;
  }

  controller(task: Task): Controller {
    return new FakeController(task, this);
  }

  async taskIds(signal: AbortSignal): Promise<string[]> {
    await this.ping(signal);
    return [...this.programs.keys()].sort();
  }

  async removeUnknown(taskId: string, signal: AbortSignal): Promise<void> {
    await this.ping(signal);
    this.remove(taskId);
  }

  remove(taskId: string): void {
    this.end(taskId, { code: 137, reason: "container was removed" });
    this.programs.delete(taskId);
  }

  /** @throws TemporaryError while the engine is unavailable */
  mustBeUp(): void {
    if (!this.#up) throw new TemporaryError("no engine answers");
  }
}

class FakeController implements Controller {
  constructor(private readonly task: Task, private readonly node: FakeExecutor) {}

  async prepare(signal: AbortSignal): Promise<void> {
    this.node.mustBeUp();
    const { RevivedAt } = this.task.Status;
    if (this.#program?.state === "ended" && RevivedAt && this.#program.life !== RevivedAt) {
      Object.assign(this.#program, { state: "created", life: RevivedAt });
    }
    if (this.#program) return;
    await this.node.beforePrepare(this.task, signal);
    this.node.mustBeUp();
    this.node.programs.set(this.task.ID, {
      state: "created",
      exit: { code: 0 },
      starts: 0,
      life: RevivedAt,
    });
  }

  async start(signal: AbortSignal): Promise<void> {
    this.node.mustBeUp();
    await this.node.beforeStart(this.task, signal);
    const program = this.#program;
    if (!program) throw new Error("container was removed before it started");
    if (program.state !== "created") return;
    this.node.mustBeUp();
    program.state = "running";
    program.starts++;
    program.isBarred = program.isStartAsked = false;
    this.node.onRun(this.task);
    await this.node.afterStart(this.task, signal);
  }

  async resume(signal: AbortSignal): Promise<void> {
    this.node.mustBeUp();
    if (this.#program?.state === "running") return;
    if (this.#program) this.#program.state = "created";
    await this.start(signal);
  }

  async wait(signal: AbortSignal, runs?: (facts: TaskFacts) => void): Promise<Exit> {
    this.node.mustBeUp();
    const program = this.#program;
    if (!program) return { code: 137, reason: "container was removed" };
    const facts = await this.facts();
    signal.throwIfAborted();
    if (program.state === "ended") return program.exit;
    runs?.(facts);
    return new Promise((resolve, reject) => {
      signal.addEventListener("abort", () => reject(signal.reason), { once: true });
      program.onEnd = resolve;
    });
  }

  async shutdown(signal: AbortSignal, graceMs?: number, grace?: StopGrace): Promise<void> {
    this.node.mustBeUp();
    await this.node.beforeStop(this.task, signal, graceMs ?? grace?.Ms);
    this.node.end(this.task.ID, { code: 143 });
  }

  async remove(_signal: AbortSignal): Promise<void> {
    this.node.mustBeUp();
    this.node.remove(this.task.ID);
  }

  async allowStart(_signal: AbortSignal, isAllowed: boolean): Promise<boolean> {
    if (this.#program && this.#program.state !== "running") this.#program.isBarred = !isAllowed;
    return isAllowed;
  }

  async facts(): Promise<TaskFacts> {
    const program = this.#program;
    if (!program) return {};
    const ContainerID = fakeContainerId(this.task.ID);
    // A first run has no process id, which keeps the statuses of most tests short.
    const isRestarted = program.state === "running" && program.starts > 1;
    const process = isRestarted ? { PID: program.starts } : {};
    return {
      container: { ContainerID, ExitCode: program.exit.code, ...process },
      ...(program.isStartAsked && { isStartAsked: true }),
    };
  }

  get #program(): FakeProgram | undefined {
    return this.node.programs.get(this.task.ID);
  }
}
