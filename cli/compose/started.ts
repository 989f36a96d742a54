/** Docker Compose's measure of success: each container has been started, whatever it did then. */
import { waitsForPerson } from "../../src/model/data_waits.ts";
import { replicasOf } from "../../src/model/service.ts";
import type { ApiTask } from "../../src/client/api_types.ts";
import type { Container } from "./containers.ts";
import type { Look } from "./watch.ts";

/** The engine's exit codes for a program that it could not start. */
const NOT_STARTED = [126, 127, 128];

function hasRun({ Status: { State, ContainerStatus } }: ApiTask): boolean {
  const code = ContainerStatus?.ExitCode ?? 0;
  return State === "running" || State === "complete" ||
    State === "failed" && code !== 0 && !NOT_STARTED.includes(code);
}

/** @param look only has the tasks of the current specs */
export const haveStarted = ({ services, tasks }: Look): boolean =>
  services.every(({ service: { ID, Spec, Schedule } }) => {
    const ran = tasks.filter((one) =>
      one.ServiceID === ID && one.DesiredState !== "remove" && hasRun(one)
    );
    const places = new Set(ran.map(({ Slot, NodeID }) => Slot || NodeID));
    return Schedule || places.size >= (Spec.Mode?.Replicated ? replicasOf(Spec) : 1);
  });

/**
 * Why a container will not start soon, or not as it should. One refusal can pass, so it takes two, or a last one.
 * @param since earlier tasks do not count
 */
export function startFailure({ containers, tasks }: Look, since: string): string | undefined {
  for (const { name, task, state } of containers) {
    if (state === "running" && task?.HookError && Date.parse(task.CreatedAt) >= Date.parse(since)) {
      return `${name} runs, but its ${task.HookError}`;
    }
    if (!task || hasRun(task)) continue;
    const refused = tasks.filter((one) =>
      one.ServiceID === task.ServiceID && one.Slot === task.Slot && !hasRun(one) &&
      ["failed", "rejected"].includes(one.Status.State) &&
      Date.parse(one.CreatedAt) >= Date.parse(since)
    );
    // The leader may not have seen the refusal yet, and may try another node.
    const isLast = state === "exited" && task.DesiredState === "shutdown";
    const cause = waitsForPerson(task) ? task : refused.length > (isLast ? 0 : 1) && refused.at(-1);
    if (cause) return `${name} does not start: ${cause.Status.Err}`;
  }
}

/** One line for each container whose program has ended with an error, or keeps ending. */
export const crashLines = (containers: readonly Container[]): string[] =>
  containers.filter(({ state, exitCode }) =>
    state === "restarting" || state === "exited" && exitCode
  )
    .map(({ name, key, state, exitCode }) =>
      `${name} ${state === "exited" ? `exited with code ${exitCode}` : "is restarting"}: ` +
      `see "fleet compose logs ${key}"`
    );
