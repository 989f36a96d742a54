/** Refuses a deployment with an image that no node has or can get, before it changes anything. */
import type { Backend } from "../../../api/backend.ts";
import { nodeLink } from "../../../api/node_answer.ts";
import { FleetError } from "../../../base/errors.ts";
import { callNode } from "../../../model/call_node.ts";
import { nodeLevel } from "../../../model/levels.ts";
import { pullProblem } from "../../../model/pull_problem.ts";
import type { PullProblem } from "../../../model/pull_problem.ts";
import { registryOf } from "../../../model/registry_login.ts";
import { STACK_CALLS } from "../model/stack_calls.ts";
import type { PullFailure } from "./image_sources.ts";

const MAX_ASKED_NODES = 32;
const CALL = STACK_CALLS["find-image"];

interface Missing {
  readonly service: string;
  readonly image: string;
  /** Undefined if `pull_policy` forbids a pull. */
  readonly failure: PullFailure | undefined;
}

/**
 * Asks the other nodes for an image that this node cannot get. A node that is ready and gives no
 * answer may have it.
 * @throws FleetError conflict
 */
export async function checkOtherSources(
  backend: Backend,
  missing: Missing,
  signal: AbortSignal,
): Promise<void> {
  const { image, failure } = missing;
  const problem = failure === undefined ? "never" : pullProblem(failure);
  // A silent engine may come back, and a task's pull makes its node free some space.
  const mayPass = !failure?.status || failure.message.includes("no space left on device");
  if (problem === "other" && mayPass) return;
  const { nodeId } = backend.localState();
  const { value: nodes } = await backend.read(
    (view) =>
      [...view.all("node")].filter(({ ID, Status }) => ID !== nodeId && Status.State !== "down"),
    signal,
  );
  if (nodes.length > MAX_ASKED_NODES) return;
  const hopes = await Promise.all(nodes.map(async (node) => {
    if (nodeLevel(node, CALL.feature) < CALL.level) return true;
    const args = { image, asksRegistry: problem !== "never" };
    const found = await callNode(nodeLink(backend), node.ID, CALL, args, { signal })
      .catch(() => "here");
    // That node has asked without a login.
    return found === "refused"
      ? problem === "unreachable" || problem === "other"
      : found !== "nowhere";
  }));
  signal.throwIfAborted();
  if (!hopes.includes(true)) throw new FleetError("conflict", sentence(missing, problem));
}

function sentence(
  { service, image, failure }: Missing,
  problem: PullProblem,
): string {
  const registry = registryOf(image);
  const [cause, way] = {
    "not-found": ["does not exist", "correct its name or tag"],
    "unauthorized": [
      "does not exist or needs a login",
      `correct its name, or run fleet registry login ${registry}`,
    ],
    "unreachable": [
      `is on no node, and ${registry} cannot be reached (${failure?.message})`,
      "check its name and the network",
    ],
    "platform": ["has no variant for this machine", "choose another tag, or set platform:"],
    "never": ["is on no node, and pull_policy or --pull is never", "build or pull it first"],
    "other": [`cannot be pulled (${failure?.message})`, "mend that, or try again later"],
  }[problem];
  return `image ${image} of service ${service} ${cause}, so nothing was changed: ${way}`;
}
