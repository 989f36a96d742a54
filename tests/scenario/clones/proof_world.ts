/** The world of a stack's data, in which the tasks of a proof's clone run, and nodes examine them. */
import { silentLogger } from "@/src/base/log.ts";
import { orchestrate } from "@/src/core/orchestrator/orchestrate.ts";
import { listProblems } from "@/src/core/problems/list.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { ProofResult } from "@/src/features/backups/records/model/proof.ts";
import { scheduleProofs } from "@/src/features/clones/proofs/leader/schedule_proofs.ts";
import type { Survey } from "@/src/features/clones/proofs/proof_calls.model.ts";
import { advance } from "@/src/features/stacks/deploy/core/deployment_step.ts";
import { advanceOperations } from "@/src/features/stacks/operations/core/records.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import { MEMORY_BYTES, SHOP, stackDataWorld } from "../volumes/stack_data_world.ts";
import { jobsOfKind } from "@/src/model/job.ts";

export async function proofWorld() {
  const base = await stackDataWorld();
  const { store, clock, write, answers, backend } = base;
  let ids = 0;
  let leading = new AbortController();

  function runTask(tx: Transaction, task: Task): void {
    const Timestamp = timeText(tx.nowMs);
    const report = (State: Task["Status"]["State"], more = {}) => {
      const Status = { State, Timestamp, ContainerStatus: { ContainerID: task.ID }, ...more };
      tx.update("task", { RunningAt: Timestamp, ...task, NodeID: "node2", Status });
    };
    if (task.DesiredState === "remove") return tx.remove("task", task.ID);
    if (isTerminal(task.Status.State)) return;
    if (task.DesiredState === "shutdown") return report("shutdown");
    if (task.DesiredState !== "running") return;
    if (task.Status.State !== "running") return report("running");
    const crashes = task.ServiceAnnotations!.Name!.endsWith(`_${world.crashing}`);
    if (crashes) report("failed", { Err: "task: non-zero exit (1)" });
  }

  const world = {
    ...base,
    /** The key of the service whose containers end at once. */
    crashing: "",
    /** What the nodes find in each volume. */
    found: {} as Partial<Survey>,
    useMemory(share: number): void {
      for (const node of ["h1", "h2", "h3"]) base.usedMemory.set(node, share * MEMORY_BYTES);
    },
    /** Each second, the tasks of the clones take a step. */
    async pass(seconds: number, isOver: () => unknown = () => false): Promise<void> {
      for (let second = 0; second < seconds && !isOver(); second++) {
        const services = [...store.all("service")].filter(({ Spec }) => /proof-/.test(Spec.Name!));
        const ofTasks = [...store.all("task")].map(({ ServiceID }) => ServiceID!);
        for (const id of new Set([...ofTasks, ...services.map(({ ID }) => ID)])) {
          const situation = { view: store, nowMs: clock.now(), newId: () => `task${++ids}` };
          write((tx) => orchestrate(situation, id).changes.forEach((change) => tx.perform(change)));
        }
        write((tx) => [...tx.all("task")].forEach((task) => runTask(tx, task)));
        write((tx) => advanceOperations({ tx, newId: () => `entry${++ids}` }));
        const own = [...store.all("deployment")].filter(({ Stack }) => Stack !== "shop");
        write((tx) => own.forEach(({ ID }) => advance(tx, ID)));
        await clock.advance(1_000);
      }
    },
    async lead(): Promise<void> {
      leading.abort();
      leading = new AbortController();
      await base.lead();
      const tools: Parameters<typeof scheduleProofs>[0] = {
        store,
        clock,
        logger: silentLogger,
        perform: (method, args) => backend.call(method, args),
      };
      scheduleProofs(tools, leading.signal).catch(() => {});
      await clock.settle();
    },
    /** Lets hours pass without a leader, which is quick. */
    async skip(hours: number): Promise<void> {
      leading.abort();
      base.stopLeading();
      await clock.advance(hours * 3_600_000);
      await world.lead();
    },
    proof: () => jobsOfKind(store, ["proof"]).at(0),
    /** Waits for the end of the running proof, and for the removal of its clone. */
    async ended(): Promise<ProofResult> {
      await world.pass(900, () => !world.proof() && world.remains().length === 0);
      return base.state().LastProof!;
    },
    async prove(): Promise<ProofResult> {
      await base.ask(`${SHOP}/proof`, {});
      return await world.ended();
    },
    /** The objects that belong to the clone of a proof. */
    remains: (): string[] =>
      ([
        "stack",
        "version",
        "deployment",
        "service",
        "network",
        "secret",
        "config",
        "volume",
      ] as const)
        .flatMap((table) => [...store.all(table)].map((object) => JSON.stringify(object)))
        .filter((text) => text.includes("proof-")),
    problems: () => listProblems(store, clock.now(), { managers: [] } as never).Problems,
    [Symbol.dispose](): void {
      leading.abort();
      base.stopLeading();
    },
  };
  answers.set("image-origin", () => "served");
  answers.set("update-log", () => "starting\ncannot read the key");
  answers.set("proof-refused-names", () => []);
  answers.set("proof-survey", (request) => ({
    name: (request as { name: string }).name,
    isFile: false,
    hasContent: true,
    servers: [],
    sqliteFiles: [],
    dumps: [],
    ...world.found,
  }));
  await world.lead();
  await base.ask(`${SHOP}/backup`, {});
  return world;
}
