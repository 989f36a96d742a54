import { textOf } from "../../base/http/answer.ts";
import { DayFigures, sumOfDays } from "../../model/day_figures.ts";
import { decodeFromNode } from "../../model/from_agent.ts";
import type { Backend } from "../backend.ts";
import { answerOfNode } from "../node_answer.ts";

const TIMEOUT_MS = 8_000;
const MAX_ANSWER_BYTES = 256 * 1024;
/** The maximum number of nodes to query for one service. */
const MAX_NODES = 64;

/**
 * A node's resource usage over the last day.
 * @throws FleetError if the node does not answer
 */
export function dayOfNode(backend: Backend, nodeId: string, signal: AbortSignal) {
  return ask(backend, nodeId, "day", signal);
}

/**
 * A service's resource usage over the last day, summed over the nodes that run or ran its tasks (at
 * most `MAX_NODES`). Nodes that do not answer are left out.
 */
export async function dayOfService(
  backend: Backend,
  serviceId: string,
  signal: AbortSignal,
): Promise<DayFigures> {
  const { value: nodes } = await backend.read((view) =>
    new Set([...view.tasksOfService(serviceId)].flatMap(({ NodeID }) => NodeID ?? []))
  );
  const path = `day?service=${encodeURIComponent(serviceId)}`;
  const answers = await Promise.allSettled(
    [...nodes].sort().slice(0, MAX_NODES).map((id) => ask(backend, id, path, signal)),
  );
  return sumOfDays(answers.flatMap((one) => one.status === "fulfilled" ? [one.value] : []));
}

async function ask(
  backend: Backend,
  nodeId: string,
  path: string,
  caller: AbortSignal,
): Promise<DayFigures> {
  const signal = AbortSignal.any([caller, AbortSignal.timeout(TIMEOUT_MS)]);
  const answer = await answerOfNode(backend, { taskId: "", nodeId, path }, signal);
  return decodeFromNode(DayFigures, JSON.parse(await textOf(answer, MAX_ANSWER_BYTES)), "day");
}
