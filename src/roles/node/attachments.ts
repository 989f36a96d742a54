import { type AttachedPlace, AttachRequest } from "../../api/backend.ts";
import { FleetError } from "../../base/errors.ts";
import { findNetwork } from "../../core/control/networks.ts";
import { rolesOf } from "../../core/pki/route_roles.ts";
import { decodeFromNode } from "../../model/calls/from_agent.ts";
import { bool, type Infer, list, obj, opt, str } from "../../model/json.ts";
import { type Network, withoutLength } from "../../model/networks/network.ts";
import type { RouteTable, RpcContext } from "../../model/calls/rpc.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import type { Manager } from "../manager/manager.ts";
import { callLeader } from "./leader_dial.ts";
import type { Running } from "./running.ts";
import { storedAddresses } from "./identity.ts";

/**
 * How long to wait until a new attachment has an address and its node has set up the network.
 */
const READY_TIMEOUT_MS = 30_000;
/** How long a container that is already attached may wait for an address when it starts. */
const START_TIMEOUT_MS = 5_000;
/**
 * How long to wait for a free address on a full network. The addresses of containers that were just
 * removed become free within this time.
 */
const FULL_TIMEOUT_MS = 2_000;
/**
 * A worker waits this much longer than the leader's own timeout, so that the worker receives the
 * leader's error instead of timing out first.
 */
const ANSWER_MARGIN_MS = 5_000;

/** The attachments to release: by their ids, or by container and network. */
const ReleaseRequest = obj({
  networkId: opt(str),
  containerId: opt(str),
  taskIds: list(str),
});
type ReleaseRequest = Infer<typeof ReleaseRequest>;

/** Identifies a starting or started container, by container id or by its attachments' ids. */
const StartedRequest = obj({ containerId: opt(str), taskIds: list(str) });
type StartedRequest = Infer<typeof StartedRequest>;

/** The attachment of a container that has stopped. */
const StoppedRequest = obj({ taskId: str, keepAddress: bool });
type StoppedRequest = Infer<typeof StoppedRequest>;

/** An existing attachment, with its network. */
export interface PlaceAgain extends AttachedPlace {
  readonly networkId: string;
  readonly network: string;
}

/** The properties of a cluster network that a joining container needs. */
export interface FoundNetwork {
  readonly id: string;
  readonly name: string;
  /** Set for networks without external access. */
  readonly internal?: true;
}

/**
 * Attaches this node's standalone containers (those outside services) to attachable networks. On a
 * manager node, requests go to the local manager. On a worker, they go to the leader.
 */
export class Attachments {
  readonly #running: () => Running;

  /** @param running Returns the node's running parts. Throws while the node is not in a cluster. */
  constructor(running: () => Running) {
    this.#running = running;
  }

  /** Finds a network by name or id. On a worker, only attachable networks are found. */
  async find(reference: string): Promise<FoundNetwork | undefined> {
    const { manager } = this.#running();
    if (!manager) {
      const found = await this.#ask("attachments.find", { reference });
      return (found ?? undefined) as FoundNetwork | undefined;
    }
    const { value } = await manager.read((view) => findNetwork(view, reference));
    return value && foundNetwork(value);
  }

  /**
   * Resolves when the container has an address and this node has the network.
   * @throws FleetError that says why the container cannot be attached
   */
  async attach(request: AttachRequest, signal: AbortSignal): Promise<AttachedPlace> {
    const { manager, identity } = this.#running();
    if (!manager) {
      const limits = { timeoutMs: READY_TIMEOUT_MS + ANSWER_MARGIN_MS, signal };
      return await this.#ask("attachments.attach", request, limits) as AttachedPlace;
    }
    return await attach(manager, identity.nodeId, request, signal);
  }

  async release(request: ReleaseRequest): Promise<void> {
    const { manager, identity } = this.#running();
    if (!manager) await this.#ask("attachments.release", request);
    else await release(manager, identity.nodeId, request);
  }

  /**
   * Reports that a container is starting or has started. The container's name resolves again for
   * other containers, and the container gets an address on each of its networks.
   * @throws FleetError unavailable if no manager can be reached; conflict if a network has no free
   * address
   */
  async started(request: StartedRequest, signal: AbortSignal): Promise<PlaceAgain[]> {
    const { manager, identity } = this.#running();
    if (manager) return await started(manager, identity.nodeId, request, signal);
    const limits = { timeoutMs: START_TIMEOUT_MS + ANSWER_MARGIN_MS, signal };
    return await this.#ask("attachments.started", request, limits) as PlaceAgain[];
  }

  /**
   * Reports that a container has stopped. Its name no longer resolves. Its address becomes free,
   * unless `keepAddress` is set or the user chose the address.
   */
  async stopped(request: StoppedRequest): Promise<void> {
    const { manager, identity } = this.#running();
    const { nodeId } = identity;
    if (!manager) await this.#ask("attachments.stopped", request);
    else await manager.control.call("network.container-stopped", { ...request, nodeId });
  }

  async #ask(
    route: string,
    body: unknown,
    limits?: { readonly timeoutMs: number; readonly signal?: AbortSignal },
  ): Promise<unknown> {
    const { dialer, identity } = this.#running();
    const addresses = storedAddresses(identity);
    return await callLeader(dialer, addresses, route, body, limits);
  }
}

function foundNetwork({ ID, Spec }: Network): FoundNetwork {
  return { id: ID, name: Spec.Name ?? "", ...(Spec.Internal ? { internal: true } : {}) };
}

/**
 * Registers the routes that {@link Attachments} calls from worker nodes. The calling node is
 * identified by its certificate.
 */
export function registerAttachmentRoutes(table: RouteTable, manager: () => Manager): void {
  const callerOf = ({ peer }: RpcContext) => {
    if (peer.role === "anonymous") throw new FleetError("forbidden", "no certificate");
    if (!manager().leaderWork) throw new FleetError("unavailable", "this manager does not lead");
    return peer.nodeId;
  };
  table.route("attachments.find", rolesOf("attachments.find"), (body, context) => {
    callerOf(context);
    const { reference } = decodeFromNode(obj({ reference: str }), body, "attachments.find");
    const found = findNetwork(manager().store, reference);
    return Promise.resolve(found?.Spec.Attachable ? foundNetwork(found) : null);
  });
  table.route("attachments.attach", rolesOf("attachments.attach"), async (body, context) => {
    const nodeId = callerOf(context);
    const request = decodeFromNode(AttachRequest, body, "attachments.attach");
    return await attach(manager(), nodeId, request, context.signal);
  });
  table.route("attachments.started", rolesOf("attachments.started"), async (body, context) => {
    const nodeId = callerOf(context);
    const request = decodeFromNode(StartedRequest, body, "attachments.started");
    return await started(manager(), nodeId, request, context.signal);
  });
  table.route("attachments.stopped", rolesOf("attachments.stopped"), async (body, context) => {
    const nodeId = callerOf(context);
    const request = decodeFromNode(StoppedRequest, body, "attachments.stopped");
    return await manager().control.call("network.container-stopped", { ...request, nodeId });
  });
  table.route("attachments.release", rolesOf("attachments.release"), async (body, context) => {
    const nodeId = callerOf(context);
    await release(manager(), nodeId, decodeFromNode(ReleaseRequest, body, "attachments.release"));
    return null;
  });
}

/**
 * Handles the start of a container: returns its attachments, each with an address.
 * @throws FleetError
 */
async function started(
  manager: Manager,
  nodeId: string,
  { containerId, taskIds }: StartedRequest,
  signal: AbortSignal,
): Promise<PlaceAgain[]> {
  const places: PlaceAgain[] = [];
  for (const task of manager.store.tasksOfNode(nodeId)) {
    const spec = task.Spec.NetworkAttachmentSpec;
    if (!spec || isTerminal(task.Status.State)) continue;
    const isIts = taskIds.includes(task.ID) ||
      (containerId !== undefined && spec.ContainerID === containerId);
    const networkId = task.NetworksAttachments?.[0]?.NetworkID;
    if (!isIts || networkId === undefined) continue;
    await manager.control.call("network.container-started", { taskId: task.ID, nodeId }, signal);
    const wait = { taskId: task.ID, networkId, nodeId, timeoutMs: START_TIMEOUT_MS };
    const network = task.NetworksAttachments?.[0]?.Name ?? networkId;
    places.push({ ...await placeOf(manager, wait, signal), networkId, network });
  }
  return places;
}

async function attach(
  manager: Manager,
  nodeId: string,
  { address, name, containerId, nameservers, ...request }: AttachRequest,
  signal: AbortSignal,
): Promise<AttachedPlace> {
  const { taskId } = await manager.control.call("network.attach", {
    ...request,
    nodeId,
    ...(address === undefined ? {} : { address }),
    ...(name === undefined ? {} : { name }),
    ...(containerId === undefined ? {} : { containerId }),
    ...(nameservers === undefined ? {} : { nameservers }),
  }, signal);
  try {
    const wait = { taskId, networkId: request.networkId, nodeId, timeoutMs: READY_TIMEOUT_MS };
    return await placeOf(manager, wait, signal);
  } catch (error) {
    await release(manager, nodeId, { taskIds: [taskId] });
    throw error;
  }
}

/**
 * Waits until the attachment's task is running on its node and has an address.
 * @throws FleetError conflict if the attachment fails or times out. The code is deliberately not
 * `unavailable`, which would make a worker retry the request with every other manager.
 */
async function placeOf(
  manager: Manager,
  { taskId, networkId, nodeId, timeoutMs }: {
    readonly taskId: string;
    readonly networkId: string;
    readonly nodeId: string;
    readonly timeoutMs: number;
  },
  caller: AbortSignal,
): Promise<AttachedPlace> {
  const late = AbortSignal.any([caller, AbortSignal.timeout(timeoutMs)]);
  /** A shorter time limit, set while the network has no free address. */
  let full: AbortSignal | undefined;
  const { store } = manager;
  for (;;) {
    const next = Promise.withResolvers<void>();
    const wake = () => next.resolve();
    const stop = store.onApply((changes) => {
      if (changes.some(({ object }) => object.ID === taskId || object.ID === networkId)) wake();
    });
    const task = store.get("task", taskId);
    const isOver = task !== undefined && isTerminal(task.Status.State);
    if (!task?.Status.Err || isOver) full = undefined;
    else full ??= AbortSignal.any([late, AbortSignal.timeout(FULL_TIMEOUT_MS)]);
    const until = full ?? late;
    until.addEventListener("abort", wake, { once: true });
    try {
      const network = store.get("network", networkId);
      const attachment = task?.NetworksAttachments?.[0];
      const address = attachment?.Addresses?.[0];
      const gateway = network?.Gateways?.[nodeId];
      if (task?.Status.State === "running" && address && gateway) {
        return { taskId, address: withoutLength(address), mac: attachment.MAC, gateway };
      }
      if (until.aborted || isOver) {
        const name = network?.Spec.Name ?? networkId;
        throw new FleetError(
          "conflict",
          task?.Status.Err ||
            `network ${name} cannot be used on this node: it was not ready within ${
              timeoutMs / 1000
            } s`,
        );
      }
      await next.promise;
    } finally {
      stop();
      until.removeEventListener("abort", wake);
    }
  }
}

/**
 * Releases attachments. Errors can be ignored, because the agent releases an attachment anyway once
 * it notices that the container is gone.
 */
async function release(
  manager: Manager,
  nodeId: string,
  { networkId, containerId, taskIds }: ReleaseRequest,
): Promise<void> {
  const found = new Set(taskIds);
  for (const task of manager.store.tasksOfNode(nodeId)) {
    const attachment = task.Spec.NetworkAttachmentSpec;
    if (!attachment || containerId === undefined) continue;
    const same = task.NetworksAttachments?.[0]?.NetworkID === networkId;
    if (same && attachment.ContainerID === containerId) found.add(task.ID);
  }
  for (const taskId of found) {
    if (networkId !== undefined) {
      const on = manager.store.get("task", taskId)?.NetworksAttachments?.[0]?.NetworkID;
      if (on !== networkId) continue;
    }
    await manager.control.call("network.detach", { taskId, nodeId }).catch(() => null);
  }
}
