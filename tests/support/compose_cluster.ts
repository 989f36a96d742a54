/** A cluster in memory whose one node starts and stops tasks at once. */
import { concatBytes } from "@/src/base/concat_bytes.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { replicasOf } from "@/src/model/services/service.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import type { TaskStatus } from "@/src/model/tasks/task.ts";
import { CliCluster } from "./cli_cluster.ts";
import { makeTask } from "./make_task.ts";
import type { Answer } from "@/cli/testing/fake_agent.ts";

const Timestamp = "2026-11-20T11:00:00Z";

/** The image decides a task's fate. All others run. */
const FATES: Readonly<Record<string, Omit<TaskStatus, "Timestamp" | "Message">>> = {
  crashes: { State: "failed", Err: "task: non-zero exit (4)", ContainerStatus: { ExitCode: 4 } },
  done: { State: "complete" },
  missing: { State: "rejected", Err: "No such image: missing" },
};

export function composeCluster(
  { engine = () => undefined, answer }: {
    readonly engine?: (path: string) => unknown;
    readonly answer?: Answer;
  } = {},
): CliCluster {
  const cluster: CliCluster = new CliCluster({
    engine: (path) => engine(path) ?? (/\/(kill|create)$/.test(path) ? {} : undefined),
    answer(request) {
      cluster.api.write(placeTasks);
      return answer?.(request);
    },
  });
  return cluster;
}

function placeTasks(tx: Transaction): void {
  const wanted = new Set<string>();
  for (const { ID: ServiceID, Spec, SpecVersion } of [...tx.all("service")]) {
    const fate = FATES[Spec.TaskTemplate!.ContainerSpec!.Image!.split(":")[0]!];
    if (isStopped(Spec)) continue;
    for (let Slot = 1; Slot <= replicasOf(Spec); Slot++) {
      // The first has the id that CliCluster would give it.
      const id = `${Spec.Name}-${SpecVersion?.Index}${Slot > 1 ? `-${Slot}` : ""}`;
      wanted.add(id);
      if (tx.get("task", id)) continue;
      const { Version: _, CreatedAt: __, UpdatedAt: ___, ...task } = makeTask(id, {
        ...{ ServiceID, Slot, Spec: Spec.TaskTemplate!, ...(SpecVersion && { SpecVersion }) },
        DesiredState: fate ? "shutdown" : "running",
        Status: {
          ...{ Timestamp, Message: "", State: "running", ...fate },
          ContainerStatus: { ContainerID: `${Spec.Name}.${Slot}`, ...fate?.ContainerStatus },
        },
      });
      tx.create("task", task);
    }
  }
  for (const { ID } of [...tx.all("task")]) if (!wanted.has(ID)) tx.remove("task", ID);
}

/** A service's log, from entries such as `[task, second, text]`. Stream 2 is standard error. */
export function logAnswer(
  lines: readonly (readonly [string, number, string])[],
  stream = 2,
): Response {
  return new Response(concatBytes(lines.flatMap(([task, second, text]) => {
    const payload = new TextEncoder().encode(
      `2026-11-20T22:00:0${second}.000000000Z com.docker.swarm.task.id=${task} ${text}`,
    );
    return [Uint8Array.of(stream, 0, 0, 0, 0, 0, 0, payload.length), payload];
  })));
}
