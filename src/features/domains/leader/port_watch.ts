import { sleep } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { takesWork } from "@/src/model/nodes/working_nodes.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { clusterOf } from "@/src/model/view.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { type SeenTask, withSeenPorts } from "../core/seen_ports.ts";
import { isUp } from "@/src/model/tasks/task_restarts.ts";
import { PROXY_CALLS } from "../model/proxy_calls.ts";

/** The pause between looks at a service grows with its newest task's age, within these bounds. */
const MIN_PAUSE_MS = 1_000;
const CLOSED_PAUSE_MS = 5_000;
const MAX_PAUSE_MS = 60_000;
const MAX_PER_ROUND = 16;

type Options = Pick<Leader, "store" | "clock" | "logger" | "ask" | "perform">;

interface Look {
  readonly id: string;
  readonly tasks: readonly Task[];
  /** Changes with the service and its tasks, which makes the next look due at once. */
  readonly key: string;
  dueMs: number;
}

/** Asks nodes on which ports the tasks of services with domains listen. */
export class PortWatch {
  readonly #options: Options;
  #looks = new Map<string, Look>();

  constructor(options: Options) {
    this.#options = options;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#options;
    let woken = Promise.withResolvers<void>();
    const wake = () => woken.resolve();
    const unsubscribe = store.onApply(wake, ["service", "task", "node"]);
    signal.addEventListener("abort", wake, { once: true });
    try {
      while (!signal.aborted) {
        woken = Promise.withResolvers();
        const looks = this.#plan();
        const due = looks.filter(({ dueMs }) => dueMs <= clock.monotonic()).slice(0, MAX_PER_ROUND);
        await Promise.all(due.map((look) => this.#look(look, signal)));
        if (looks.length > 0) await sleep(clock, MIN_PAUSE_MS, signal);
        const restMs = Math.min(...looks.map(({ dueMs }) => dueMs)) - clock.monotonic();
        const cancel = looks.length > 0 ? clock.after(Math.max(0, restMs), wake) : undefined;
        await woken.promise;
        cancel?.();
      }
    } finally {
      unsubscribe();
    }
  }

  /** One look for each service with domains, the most urgent first. */
  #plan(): Look[] {
    const { store } = this.#options;
    const before = this.#looks;
    this.#looks = new Map();
    if (!clusterOf(store)?.Web?.ServiceID) return [];
    for (const { ID: id, Domains, Version } of store.all("service")) {
      if (!Domains?.some(({ To }) => To === undefined)) continue;
      const tasks = this.#sample(id);
      const key = [Version.Index, ...tasks.map(({ ID }) => ID)].join();
      const known = before.get(id);
      this.#looks.set(id, known?.key === key ? known : { id, tasks, key, dueMs: 0 });
    }
    return [...this.#looks.values()].sort((a, b) => a.dueMs - b.dueMs);
  }

  /** The newest and the oldest task, which have both specs during an update. */
  #sample(id: string): Task[] {
    const { store } = this.#options;
    return [...store.tasksOfService(id)].filter((task) => {
      const node = store.get("node", task.NodeID ?? "");
      return isUp(task.Status) && task.DesiredState === "running" &&
        takesWork(node);
    }).sort((a, b) => startMs(b) - startMs(a)).filter((_, i, all) =>
      i === 0 || i === all.length - 1
    );
  }

  async #look(look: Look, signal: AbortSignal): Promise<void> {
    const { store, clock, logger, perform } = this.#options;
    const { id, tasks: [newest] } = look;
    const mostMs = store.get("service", id)?.SeenPorts?.Closed ? CLOSED_PAUSE_MS : MAX_PAUSE_MS;
    const pauseMs = newest ? Math.min((clock.now() - startMs(newest)) / 4, mostMs) : MAX_PAUSE_MS;
    look.dueMs = clock.monotonic() + Math.max(0, pauseMs);
    if (!newest) return;
    try {
      const tasks = await Promise.all(look.tasks.map((task) => this.#ask(task, signal)));
      const service = store.get("service", id);
      if (service && withSeenPorts(service, tasks)) await perform("web.ports", { id, tasks });
    } catch (error) {
      // Tasks end at any time, and a silent node is in the list of problems already.
      logger.log("debug", "the ports of a service are unknown", { id, error: messageOf(error) });
    }
  }

  async #ask(task: Task, signal: AbortSignal): Promise<SeenTask> {
    const { store, clock } = this.#options;
    const ports = await callNode(this.#options, task.NodeID!, PROXY_CALLS["task-ports"], {
      task: task.ID,
    }, { signal });
    const mesh = task.NetworksAttachments?.find(({ NetworkID }) =>
      store.get("network", NetworkID)?.Spec.Ingress
    );
    return {
      ...ports,
      address: mesh?.Addresses?.[0]?.split("/")[0] ?? "",
      ageMs: clock.now() - startMs(task),
    };
  }
}

const startMs = ({ RunningAt, CreatedAt }: Task): number => timeMs(RunningAt ?? CreatedAt);
