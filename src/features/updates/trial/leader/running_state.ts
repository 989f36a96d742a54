/** Finds out whether one service runs, at one poll in the trial of a safe update. */
import { stateOf } from "@/src/core/orchestrator/service_state.ts";
import type { Service } from "@/src/model/services/service.ts";
import { hasLooped } from "@/src/model/tasks/clean_exits.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { Progress } from "@/src/features/stacks/records/model/stack.ts";
import type { Run } from "../../job/update_run.leader.ts";
import type { OwnPorts } from "../../job/model/update_calls.ts";
import { servingTask } from "../probes.core.ts";
import { portsOfTask } from "./probe_containers.ts";

/** The service's container, as its node describes it. */
type Container =
  | { readonly kind: "runs"; readonly ports: OwnPorts }
  /** It should run, but it has just ended. */
  | { readonly kind: "ended" }
  /** No task of the service runs now, as after a job's end. */
  | { readonly kind: "absent" }
  | { readonly kind: "node-silent" };

interface Running {
  readonly kind: "running";
  readonly tasks: readonly Task[];
  /** The time since which all tasks run, or have done their work. */
  readonly sinceMs: number;
  readonly container: Container;
  /** Some programs do their work, exit with 0, and are restarted. They have no ports in between. */
  readonly worksByExiting: boolean;
}

interface NotRunning {
  /** `quit` is a server that has exited with 0. */
  readonly kind: "down" | "quit";
  /** A phrase to follow the service's name. */
  readonly why: string;
}

/** Whether the deployment waits for the service, or has left it as it was. */
export type Role =
  | { readonly kind: "deployed"; readonly progress: Progress }
  | { readonly kind: "untouched" };

const down = (why: string): NotRunning => ({ kind: "down", why });

/** Reads the service's tasks from the store, and asks the node of a running task for its ports. */
export async function runningState(
  run: Run,
  service: Service,
  role: Role,
): Promise<Running | NotRunning> {
  const { store } = run;
  // An exit with 0 after a shorter run than this is a crash.
  const minRunMs = role.kind === "deployed" ? role.progress.MinRunMs : undefined;
  const { tasks, sinceMs, isHealthy } = stateOf(
    store,
    service,
    false,
    role.kind === "deployed" ? minRunMs : 0,
  );
  const container = await askForContainer(run, service);
  const worksByExiting = [...store.tasksOfService(service.ID)]
    .some((task) => hasLooped(task, minRunMs));
  const hasCompleted = container.kind === "absent" && !worksByExiting &&
    tasks.some(({ Status }) => Status.State === "complete");

  if (container.kind === "node-silent") {
    return down("cannot be checked, because its node does not answer");
  }
  if (hasCompleted && wasServer(run, service)) {
    return { kind: "quit", why: "has ended with 0, but the old version was a server" };
  }
  if (sinceMs === undefined) return down("does not run");
  if (container.kind === "ended" && !worksByExiting) return down("does not run");
  // An untouched service may have been unhealthy before the update.
  if (role.kind === "deployed" && !isHealthy) return down("is not healthy");
  return { kind: "running", tasks, sinceMs, container, worksByExiting };
}

async function askForContainer(run: Run, service: Service): Promise<Container> {
  const task = servingTask(run.store, service.Spec.Name!);
  if (!task) return { kind: "absent" };
  try {
    const ports = await portsOfTask(run, task);
    return ports ? { kind: "runs", ports } : { kind: "ended" };
  } catch {
    return { kind: "node-silent" };
  }
}

/** Whether the service's old version listened on a port, and was no scheduled job. */
function wasServer({ job }: Run, service: Service): boolean {
  const oldPorts = job.Listened?.[service.Spec.Name!] ?? [];
  return !service.Schedule && oldPorts.length > 0;
}
