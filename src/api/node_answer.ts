import { type HttpAnswer, readAnswer } from "../base/http/answer.ts";
import type { NodeLink, RequestLink } from "../model/calls/call_node.ts";
import type { ExchangeRequest } from "../model/calls/exchange.ts";
import type { Backend } from "./backend.ts";

/**
 * Sends a request without a body to a node, and returns the answer. The caller must read the body,
 * or abort the signal.
 * @throws FleetError as `Backend.exchange`
 */
export async function answerOfNode(
  backend: Backend,
  request: Omit<ExchangeRequest, "method" | "headers"> & { readonly method?: string },
  signal: AbortSignal,
): Promise<HttpAnswer> {
  const whole = { method: "GET", headers: [], ...request };
  return await readAnswer(await backend.exchange(whole, signal), signal);
}

const clock: NodeLink["clock"] = {
  after(ms, act) {
    const timer = setTimeout(act, ms);
    return () => clearTimeout(timer);
  },
};

/** In place of a node's id: this node, which may be in no cluster. */
export const SELF = "(self)";

/** The way of routes to the nodes, for `callNode`. */
export const nodeLink = (backend: Backend): RequestLink => ({
  clock,
  read: (read, signal) => backend.read(read, signal),
  ask: (nodeId, path, signal) =>
    nodeId === SELF
      ? backend.answerSelf(path, signal)
      : answerOfNode(backend, { taskId: "", nodeId, path }, signal),
});
