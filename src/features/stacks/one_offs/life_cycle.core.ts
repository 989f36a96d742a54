/**
 * The life of a one-off, which is stored as a service with one task. The leader removes it when its
 * client's lease runs out, or some time after its end if it has no client.
 */
import { FleetError, withCause } from "@/src/base/errors.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { stateSinceMs } from "@/src/core/orchestrator/restart.ts";
import { waitsForPerson } from "@/src/model/data/data_waits.ts";
import { awaitedBy } from "@/src/model/services/dependencies.ts";
import { fileIds } from "@/src/model/files/file_versions.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import type { Person } from "@/src/model/access/person.ts";
import type { Service } from "@/src/model/services/service.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { INTERRUPTED, type Task, waitOf } from "@/src/model/tasks/task.ts";
import { compareStates, isTerminal } from "@/src/model/tasks/task_state.ts";
import type { View } from "@/src/model/view.ts";
import { sentenceOf } from "@/src/model/tasks/wait.ts";
import type { RunEnd } from "./one_off.model.ts";
import { spareParts } from "../versions/core/packed_secrets.ts";
import { stackOf } from "../records/core/stack_services.ts";
import { stateOf } from "@/src/core/orchestrator/service_state.ts";

/** A one-off container outlives the manager that has its client by at most this time. */
export const LEASE_MS = 60_000;
/** How long a container stays after its end, if the person wants to keep it. */
export const KEEP_MS = 24 * 3_600_000;

/**
 * What the client's manager tells the leader. `renew` extends the lease, and `start` also lets the
 * prepared container start. `leave` ends the lease, so that the container stays without a client.
 */
export type Step = "renew" | "start" | "leave" | "remove";

export type OneOffService = Pick<Service, "ID" | "OneOff">;

/** Identifies a client. The account's id counts, because a new account can reuse a removed name. */
export const clientOf = (
  { person, actor }: { person?: Person | undefined; actor: string },
): string => `${person?.id ?? ""} ${actor}`;

/**
 * Gives the container's one session to its creator, whose rights were checked for its settings.
 * @throws FleetError not-found
 */
export function claim(tx: Transaction, stack: string, id: string, client: string): OneOffService {
  const service = tx.get("service", id);
  if (service?.OneOff?.Creator !== client || stackOf(service) !== stack) {
    throw new FleetError(
      "not-found",
      `no one-off container ${id} of ${stack} waits for you: use "fleet compose run"`,
    );
  }
  // Without `Creator`, no second claim can succeed.
  const { Creator: _, ...OneOff } = service.OneOff;
  tx.update("service", { ...service, OneOff });
  return { ID: id, OneOff };
}

/**
 * Applies a step that the client's manager has sent. Once the lease has ended (`Until` is absent),
 * only `remove` has an effect. `IsHeld` keeps the prepared container from starting.
 */
export function takeStep(tx: Transaction, id: string, step: Step): void {
  const service = tx.get("service", id);
  if (!service?.OneOff) return;
  if (step === "remove") return remove(tx, service);
  const { IsHeld, Until, ...withoutLease } = service.OneOff;
  if (Until === undefined) return;
  if (step === "leave") {
    tx.update("service", { ...service, OneOff: withoutLease });
  } else {
    const renewed = { ...withoutLease, Until: timeText(tx.nowMs + LEASE_MS) };
    const staysHeld = step === "renew" && IsHeld;
    tx.update("service", { ...service, OneOff: staysHeld ? { ...renewed, IsHeld } : renewed });
  }
  expire(tx, id);
}

/**
 * Removes a one-off container whose time is over.
 * @returns the time of its removal if that lies ahead, and else undefined
 */
export function expire(tx: Transaction, id: string): number | undefined {
  const service = tx.get("service", id);
  if (!service?.OneOff) return undefined;
  const [task] = tx.tasksOfService(id);
  const removalMs = removalTimeMs(service.OneOff, task);
  if (removalMs === undefined || removalMs > tx.nowMs) return removalMs;
  remove(tx, service);
  return undefined;
}

/** When the container is removed. Undefined while it runs without a client. */
function removalTimeMs(
  { Until, KeepMs }: NonNullable<Service["OneOff"]>,
  task: Task | undefined,
): number | undefined {
  if (Until !== undefined) return timeMs(Until);
  return task && isOver(task) ? stateSinceMs(task) + KeepMs : undefined;
}

const isOver = ({ Status, DesiredState }: Task): boolean =>
  isTerminal(Status.State) || compareStates(DesiredState, "shutdown") >= 0;

/** Also removes the secrets with project files that were sent only for this container. */
function remove(tx: Transaction, { ID, Spec }: Service): void {
  tx.remove("service", ID);
  const secretIds = fileIds(Spec.TaskTemplate?.ContainerSpec, "secret");
  for (const id of spareParts(tx, secretIds)) tx.remove("secret", id);
}

/**
 * `note` says what a waiting container waits for, and `isPlaced` that it has a node and only needs
 * to be created there. A `prepared` container is created, but not started.
 */
export type OneOffState =
  | { readonly kind: "waiting"; readonly note: string | undefined; readonly isPlaced: boolean }
  | { readonly kind: "prepared" | "running"; readonly task: Task }
  | { readonly kind: "ended"; readonly end: RunEnd; readonly hasRun: boolean };

const failed = (Problem: string, hasRun = false): OneOffState => (
  { kind: "ended", end: { Code: 1, Problem }, hasRun }
);

/** The state of the container, as its client needs to know it. */
export function oneOffState(view: View, id: string): OneOffState {
  if (!view.get("service", id)) return failed("it was removed", true);
  const [task] = view.tasksOfService(id);
  if (!task) return { kind: "waiting", note: undefined, isPlaced: false };
  const end = exitOf(task);
  if (end) return { kind: "ended", end, hasRun: true };
  if (isOver(task)) {
    return failed(task.Status.Err ?? "its node is down or drained", task.RunningAt !== undefined);
  }
  if (task.Status.State === "running") return { kind: "running", task };
  if (task.Status.State === "ready") return { kind: "prepared", task };
  return pendingState(view, task);
}

/** The exit of the program. Undefined if it still runs, or has never started. */
function exitOf(task: Task): RunEnd | undefined {
  const { State, Message, ContainerStatus } = task.Status;
  if (State === "complete") return { Code: 0 };
  const Code = ContainerStatus?.ExitCode;
  // A task whose container could not be started has failed with the message "starting".
  if (State !== "failed" || !Code || Message === "starting") return undefined;
  return Message === INTERRUPTED ? { Code, Problem: "it was stopped on its node" } : { Code };
}

/** A container that is not prepared yet waits, unless its obstacle will not pass by itself. */
function pendingState(view: View, task: Task): OneOffState {
  const wait = waitOf(task);
  // `data-writer` means that a second writer, such as a container outside fleet, has the data.
  if (wait && (waitsForPerson(task) || wait.Kind === "data-writer")) {
    return failed(sentenceOf(wait));
  }
  const [problem] = awaitedBy(task).flatMap((name) => dependencyProblem(view, name) ?? []);
  if (problem) return failed(problem);
  const isPlaced = !wait && task.NodeID !== undefined;
  return { kind: "waiting", note: wait && sentenceOf(wait), isPlaced };
}

/** Why the dependency `name` will not become ready. Undefined if waiting can help. */
function dependencyProblem(view: View, name: string): string | undefined {
  const service = view.byName("service", name);
  if (!service || isStopped(service.Spec)) return `it needs ${name}: it does not run`;
  // `false` says that no deployment has just changed the service. `sickness` is about its health.
  const { failure, sickness } = stateOf(view, service, false);
  const why = failure ?? sickness;
  return why && withCause(`it needs ${name}`, why);
}
