/** Asks the engines about a project's containers. */
import { answerOfNode } from "@/src/api/node_answer.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { textOf } from "@/src/base/http/answer.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { composeServiceOf, PROJECT_LABEL } from "@/src/model/stacks/compose_labels.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { EngineFacts } from "./project_state.model.ts";

const AT_ONCE = 8;
/** A command must not hang on a lost node or a stuck engine. */
const TIMEOUT_MS = 5_000;
const MAX_INSPECT_BYTES = 32 * 1024 * 1024;

interface Inspected {
  readonly Path?: string;
  readonly Args?: readonly string[] | null;
  readonly State?: { readonly Paused?: boolean; readonly Health?: { readonly Status?: string } };
  readonly Config?: { readonly ExposedPorts?: Readonly<Record<string, unknown>> | null };
}

const mayUseEngines = ({ person }: RouteParts): boolean =>
  !person || person.role === "administrator";

const withTimeout = (signal: AbortSignal): AbortSignal =>
  AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]);

/** The facts of the running containers by id, as far as the person may and the nodes answer. */
export async function engineFacts(
  parts: RouteParts,
  tasks: readonly Task[],
  requestSignal: AbortSignal,
): Promise<Record<string, EngineFacts>> {
  const found: Record<string, EngineFacts> = {};
  if (!mayUseEngines(parts)) return found;
  const signal = withTimeout(requestSignal);
  const running = tasks.filter(({ Status }) => Status.State === "running");
  await runPool(running, { limit: AT_ONCE, signal }, async (task) => {
    const id = task.Status.ContainerStatus?.ContainerID;
    const facts = id && await inspect(parts, task, id, signal).then(factsOf).catch(() => undefined);
    if (facts) found[id] = facts;
  });
  return found;
}

async function inspect(
  { backend, engine }: RouteParts,
  task: Task,
  id: string,
  signal: AbortSignal,
): Promise<Inspected | undefined> {
  if (task.NodeID === backend.localState().nodeId) {
    const path = `/containers/${encodeURIComponent(id)}/json`;
    const response = await engine(path, { method: "GET", signal });
    const container: Inspected = await response.json();
    return response.ok ? container : undefined;
  }
  const answer = await answerOfNode(backend, { taskId: task.ID, path: "json" }, signal);
  const text = await textOf(answer, MAX_INSPECT_BYTES);
  return answer.status === 200 ? JSON.parse(text) : undefined;
}

function factsOf(container: Inspected | undefined): EngineFacts | undefined {
  if (!container) return undefined;
  const { Path, Args, State, Config } = container;
  const Health = State?.Health?.Status;
  return {
    Command: Path ? [Path, ...Args ?? []] : [],
    IsPaused: State?.Paused === true,
    ...(Health && { Health }),
    ExposedPorts: Object.keys(Config?.ExposedPorts ?? {}),
  };
}

/**
 * Whether this node's engine has containers of Docker Compose for the project, or does not tell.
 * A person who may not use the engine sees none.
 */
export async function mayHaveComposeContainers(
  parts: RouteParts,
  project: string,
  signal: AbortSignal,
): Promise<boolean> {
  if (!mayUseEngines(parts)) return false;
  const filters = encodeURIComponent(JSON.stringify({ label: [`${PROJECT_LABEL}=${project}`] }));
  try {
    const response = await parts.engine(`/containers/json?all=true&filters=${filters}`, {
      method: "GET",
      signal: withTimeout(signal),
    });
    const listed: { Labels?: Record<string, string> | null }[] = await response.json();
    return !response.ok || listed.some(({ Labels }) => composeServiceOf(Labels) !== undefined);
  } catch {
    return true;
  }
}
