import type { Backend } from "../../../api/backend.ts";
import { answerOfNode } from "../../../api/node_answer.ts";
import { resultOf } from "../../../base/http/result_lines.ts";

/** Sends a long call to a node, and returns its result. */
export async function askNode<T>(
  backend: Backend,
  nodeId: string,
  path: string,
  query: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<T> {
  const request = { taskId: "", nodeId, path: `${path}?${new URLSearchParams(query)}` };
  return await resultOf<T>(await answerOfNode(backend, request, signal));
}
