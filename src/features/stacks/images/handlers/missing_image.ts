/** Refuses a deployment with an image that no node has or can get, before it changes anything. */
import type { Backend } from "@/src/api/backend.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { FleetError } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { type PullProblem, pullProblem } from "@/src/model/images/pull_problem.ts";
import { registryOf } from "@/src/model/images/registry_login.ts";
import { isAvailable } from "@/src/core/scheduler/filters.ts";
import { isAllowedOn, lastNode } from "@/src/core/scheduler/project_home.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { nodeOfProject, projectOf } from "@/src/model/stacks/project_home.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { imageOf } from "../core/spec_image.ts";
import type { PullFailure } from "./pull_for_deployment.ts";
import { ENGINE_IMAGE_CALLS } from "../model/engine_image_calls.ts";

const MAX_ASKED_NODES = 32;
const CALL = ENGINE_IMAGE_CALLS["find-image"];

/** An image that this node lacks and cannot get, with the spec of the service that needs it. */
interface Missing {
  readonly spec: ServiceSpec;
  readonly image: string;
  /** Why this node's pull has failed. Undefined if `pull_policy` forbids a pull. */
  readonly failure: PullFailure | undefined;
  /** Whether the registry lists the image, although the pull has failed. */
  readonly isListed: boolean;
}

/**
 * Asks the service's other possible nodes for an image that this node cannot get. It refuses only
 * with evidence: a node that is not down and gives no answer may have the image.
 * @throws FleetError conflict if no node can get the image
 */
export async function checkOtherSources(
  backend: Backend,
  missing: Missing,
  signal: AbortSignal,
): Promise<void> {
  const { spec, failure } = missing;
  const problem = failure === undefined ? "never" : pullProblem(failure);
  // A silent engine may come back, and a task's pull makes its node free some space.
  // `status` is absent if the engine has given no reason.
  const mayBeTemporary = !failure?.status || failure.message.includes("no space left on device");
  if (problem === "other" && mayBeTemporary) return;
  const { nodeId } = backend.localState();
  const { value: { fixed, allNodes } } = await backend.read(
    (view) => ({ fixed: fixedNode(view, spec), allNodes: [...view.all("node")] }),
    signal,
  );
  // The scheduler takes a service away from a node for which its image has no variant.
  const possibleNodes = fixed && problem !== "platform" ? [fixed] : allNodes;
  const others = possibleNodes.filter(({ ID, Status }) => ID !== nodeId && Status.State !== "down");
  if (others.length > MAX_ASKED_NODES) return;
  const answers = await Promise.all(
    others.map((node) => mayGetImage(backend, node, missing, problem, signal)),
  );
  signal.throwIfAborted();
  if (!answers.includes(true)) throw new FleetError("conflict", sentence(missing, problem, fixed));
}

/**
 * Whether `node` has the image or may get it. True if the node does not answer.
 * @param problem why this node cannot get the image; `never` if `pull_policy` forbids a pull
 */
async function mayGetImage(
  backend: Backend,
  node: Node,
  { spec, isListed }: Missing,
  problem: PullProblem | "never",
  signal: AbortSignal,
): Promise<boolean> {
  const isProblemOfThisNode = problem === "unreachable" || problem === "platform";
  // If the registry lists the image and refuses the pull, another node's lookup would show no more.
  const asksRegistry = problem !== "never" && (isProblemOfThisNode || !isListed);
  const args = { image: imageOf(spec), asksRegistry };
  // A node that does not answer counts as one that has the image, which is the answer `here`.
  const found = await callNode(nodeLink(backend), node.ID, CALL, args, { signal })
    .catch(() => "here");
  // That node has asked without a login, so a refusal only shows that it reaches the registry.
  if (found === "refused") return isProblemOfThisNode;
  return found !== "nowhere";
}

/**
 * The only node that counts for the service in a cluster of several nodes. That is the project's
 * node, on which its services run together, if the service runs there and will stay. Undefined if
 * any node can count.
 */
function fixedNode(view: View, Spec: ServiceSpec): Node | undefined {
  const node = nodeOfProject(view, projectOf(Spec));
  const service = view.byName("service", Spec.Name!);
  if (!node || !service || view.count("node") <= 1 || !isAvailable({ node })) return undefined;
  const stays = lastNode(view, service) === node.ID && isAllowedOn({ ...service, Spec }, node);
  return stays ? node : undefined;
}

function sentence(
  { spec, image, failure }: Missing,
  problem: PullProblem,
  fixed: Node | undefined,
): string {
  const registry = registryOf(image);
  const absent = fixed ? `is not on ${nodeName(fixed)}` : "is on no node";
  const [cause, way] = {
    "not-found": ["does not exist", "correct its name or tag"],
    "unauthorized": [
      "does not exist or needs a login",
      `correct its name, or run fleet registry login ${registry}`,
    ],
    "unreachable": [
      `${absent}, and ${registry} cannot be reached (${failure?.message})`,
      "check its name and the network",
    ],
    "platform": ["has no variant for this machine", "choose another tag, or set platform:"],
    "never": [`${absent}, and pull_policy or --pull is never`, "build or pull it first"],
    "other": [`cannot be pulled (${failure?.message})`, "mend that, or try again later"],
  }[problem];
  return `image ${image} of service ${spec.Name} ${cause}, so nothing was changed: ${way}`;
}
