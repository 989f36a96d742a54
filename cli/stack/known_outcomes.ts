import { awaitedServices } from "../../src/model/dependencies.ts";
import type { ApiService, ApiTask } from "../../src/client/api_types.ts";
import { knownFailure } from "../render/progress_failure.ts";
import { INITIAL_PROGRESS } from "../render/progress_state.ts";
import type { ProgressState } from "../render/progress_state.ts";

export interface Look {
  readonly services: ReadonlyMap<string, ApiService>;
  readonly tasks: readonly ApiTask[];
  readonly activeNodes: ReadonlySet<string>;
}

/** Corrects the services' states, by id, with what only the stack as a whole shows. */
export function applyKnownOutcomes(states: Map<string, ProgressState>, look: Look): void {
  const failed = new Set(
    [...states].filter(([, { outcome }]) => outcome?.kind === "paused")
      .map(([id]) => look.services.get(id)?.Spec.Name),
  );
  for (const [id, state] of states) {
    const service = look.services.get(id);
    if (!service) continue;
    const tasks = look.tasks.filter(({ ServiceID }) => ServiceID === id);
    // A migration can run long enough to count as converged, and fail while others wait for it.
    if (state.outcome?.kind === "converged" && knownFailure({ ...look, service, tasks })) {
      states.set(id, INITIAL_PROGRESS);
    }
    if (state.outcome) continue;
    const cause = awaitedServices(service.Spec)
      .find(({ name }) => failed.has(name) && tasks.some((task) => waitsFor(task, name)));
    if (cause) {
      const message = `it waits for ${cause.name}, which has failed`;
      states.set(id, { ...state, outcome: { kind: "paused", message } });
    } else if (service.JobStatus && service.Schedule) {
      // A deployment starts no run of a scheduled job, so it waits for none.
      states.set(id, { ...state, outcome: { kind: "converged" } });
    }
  }
}

const waitsFor = ({ Status, DesiredState }: ApiTask, name: string): boolean =>
  Status.State === "pending" && DesiredState !== "shutdown" &&
  `${Status.Err} ${Status.Message}`.includes(` ${name} (`);
