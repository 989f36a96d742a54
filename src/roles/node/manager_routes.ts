import { FleetError, messageOf } from "../../base/errors.ts";
import { isControlMethod } from "../../core/control/perform.ts";
import type { ControlArgs, ControlMethod } from "../../core/control/methods.ts";
import { rolesOf } from "../../core/pki/route_roles.ts";
import { isMember } from "../../core/raft/conf_change.ts";
import type { Transaction } from "../../core/store/transaction.ts";
import { awaitedOnNode } from "../../core/task/start_order.ts";
import type { Node } from "../../model/nodes/node.ts";
import { nodeRemoval } from "../../model/nodes/node_removal.ts";
import type { RouteTable, RpcContext } from "../../model/calls/rpc.ts";
import { clusterOf } from "../../model/view.ts";
import {
  answerPreview,
  decodeIssueRequest,
  issueCertificate,
  type IssueRequest,
} from "../manager/certificate_authority.ts";
import type { Caller } from "../manager/control_calls.ts";
import { decodeExpiredRequest, nodeOfExpired } from "../manager/expired_renewal.ts";
import { notLeader } from "../manager/leader_calls.ts";
import type { Manager } from "../manager/manager.ts";
import { registerExchangeRoutes } from "../exchange/routes.ts";
import { assertManager } from "./admission.ts";
import { registerAttachmentRoutes } from "./attachments.ts";
import { JoinDoor } from "./join_door.ts";
import { registerRetirement } from "./key_retirement.ts";
import type { Trust } from "./ports.ts";
import { registerAddressRoute } from "./address_watch.ts";
import { callersAddress, registerTunnelRoutes } from "./tunnel/meeting.ts";
import type { Runtime } from "../runtime.ts";
import { overlaySubnets } from "../../core/control/networks.ts";

export interface ManagerRoutesOptions extends Runtime {
  /** The running manager. While it is undefined, calls are refused with an explanation. */
  readonly manager: () => Manager | undefined;
  readonly registerFeatures?: (table: RouteTable, manager: () => Manager) => void;
  readonly trust: Trust;
}

/**
 * Registers the routes that other nodes call on a manager. `core/pki/route_roles.ts` lists the
 * roles that may call each route.
 */
export function registerManagerRoutes(table: RouteTable, options: ManagerRoutesOptions): void {
  const { trust, clock, logger } = options;
  const door = new JoinDoor(clock, logger);
  const manager = () => {
    const found = options.manager();
    if (!found) throw new FleetError("unavailable", "this manager is still starting; try again");
    return found;
  };

  table.route("ca.root", rolesOf("ca.root"), () => {
    const cluster = clusterOf(manager().store);
    if (!cluster) throw new FleetError("unavailable", "this manager is still starting; try again");
    return Promise.resolve({ caPem: cluster.RootCA.CACert, nowMs: clock.now(), hasPreview: true });
  });

  table.route("ca.issue", rolesOf("ca.issue"), async (body, context) => {
    const request = decodeIssueRequest(body);
    const nodeId = context.peer.role === "anonymous" ? undefined : context.peer.nodeId;
    if (nodeId === undefined && request.token === undefined) {
      throw new FleetError("unauthorized", "a valid join token is necessary to join this cluster");
    }
    const here = () => issueCertificate(manager(), trust, request, nodeId);
    const ask = () => manager().onLeader("ca.issueFor", { request, nodeId }, here, context.signal);
    if (nodeId !== undefined) return await ask();
    const reply = await door.pass(context.remoteAddress, ask) as object;
    return {
      ...reply,
      seenAddr: callersAddress(context),
      subnets: overlaySubnets(manager().store),
    };
  });

  table.route("ca.preview", rolesOf("ca.preview"), (body, { remoteAddress }) => {
    const ask = () => Promise.resolve(answerPreview(manager().store, trust, body, clock.now()));
    return door.pass(remoteAddress, ask, "a join was previewed");
  });

  table.route("ca.renew", rolesOf("ca.renew"), async (body, context) => {
    const expired = decodeExpiredRequest(body);
    const request = decodeIssueRequest({ csr: expired.csr });
    const renew = async () => {
      const nodeId = nodeOfExpired(manager().store, trust, expired, clock.now());
      const here = () => issueCertificate(manager(), trust, request, nodeId);
      return await manager().onLeader("ca.issueFor", { request, nodeId }, here, context.signal);
    };
    return await door.pass(context.remoteAddress, renew, "an expired certificate was renewed");
  });

  // Followers use this route to forward a node's request for a new certificate to the leader. If
  // `nodeId` is set, the follower has checked the node's old certificate and taken the id from it.
  table.route("ca.issueFor", rolesOf("ca.issueFor"), (body, context) => {
    assertManager(manager(), context.peer);
    const { request, nodeId } = (body ?? {}) as { request: IssueRequest; nodeId?: string };
    return issueCertificate(manager(), trust, decodeIssueRequest(request), nodeId);
  });

  table.route(
    "cluster.leader",
    rolesOf("cluster.leader"),
    () => Promise.resolve(manager().leader()),
  );

  table.route("control.call", rolesOf("control.call"), async (body, context) => {
    assertManager(manager(), context.peer);
    const { method, args, ...caller } = (body ?? {}) as
      & Caller
      & { readonly method: string; readonly args: unknown };
    if (!isControlMethod(manager().store, method)) {
      throw new FleetError("unimplemented", `this manager does not know "${method}"; upgrade it`);
    }
    const given = args as ControlArgs<ControlMethod>;
    return await manager().control.performHere(method, given, context.signal, caller);
  });

  table.streamRoute(
    "dispatcher.session",
    rolesOf("dispatcher.session"),
    async (stream, context) => {
      const work = manager().leaderWork;
      if (!work) throw new FleetError("unavailable", "this manager does not lead");
      await work.serveSession(stream, context);
    },
  );

  table.route("tasks.awaited", rolesOf("tasks.awaited"), (_body, { peer }) => {
    if (peer.role === "anonymous") throw new FleetError("forbidden", "no certificate");
    return Promise.resolve(awaitedOnNode(manager().store, peer.nodeId, clock.now()));
  });

  registerRetirement(table, { manager, trust, nowMs: () => clock.now() });
  registerTunnelRoutes(table, manager);
  registerExchangeRoutes(table, manager);
  registerAttachmentRoutes(table, manager);
  options.registerFeatures?.(table, manager);
  registerLeaveRoute(table, manager);
  registerAddressRoute(table, manager);

  table.route("raft.members", rolesOf("raft.members"), (_body, context) => {
    assertManager(manager(), context.peer);
    return Promise.resolve(manager().ownView());
  });
  table.route(
    "raft.join",
    rolesOf("raft.join"),
    (body, context) => joinRaft(manager(), body, context),
  );
  table.route("raft.leave", rolesOf("raft.leave"), async (_body, context) => {
    if (context.peer.role === "anonymous") throw new FleetError("forbidden", "no certificate");
    await leaveRaft(manager(), context.peer.nodeId);
    return null;
  });
}

/** Registers `node.leave`, which releases the host name of the node in the caller's certificate. */
function registerLeaveRoute(table: RouteTable, manager: () => Manager): void {
  table.route("node.leave", rolesOf("node.leave"), async (_body, { peer }) => {
    if (peer.role === "anonymous") throw new FleetError("forbidden", "no certificate");
    await releaseName(manager(), peer.nodeId);
    return null;
  });
}

/**
 * Adds the calling node, which holds a manager certificate, to raft as a learner. Once the node has
 * caught up, `role_manager.ts` promotes it to a voter.
 */
async function joinRaft(manager: Manager, body: unknown, context: RpcContext): Promise<unknown> {
  const { addr, isBehindNat } = (body ?? {}) as { addr?: unknown; isBehindNat?: unknown };
  if (context.peer.role === "anonymous" || typeof addr !== "string") {
    throw new FleetError("invalid", "addr: expected the address this manager listens on");
  }
  const { nodeId } = context.peer;
  if (!manager.runner.leading) throw notLeader();
  const taken = manager.members().find((member) =>
    member.addr === addr && member.nodeId !== nodeId
  );
  if (taken) {
    throw new FleetError(
      "conflict",
      `${addr} is the address of manager ${taken.nodeId} already; advertise another one or remove that manager first`,
    );
  }
  // The node cannot check an outer address, and a voter that nobody can dial endangers the quorum.
  if (isBehindNat) {
    await manager.reach({ nodeId, addr }).catch((error: unknown) => {
      throw new FleetError(
        "invalid",
        `${messageOf(error)}; forward this port to the new manager, or advertise another address`,
      );
    });
  }
  await manager.write(({ tx }) => {
    const node = tx.get("node", nodeId);
    if (!node) throw new FleetError("not-found", `node ${nodeId} not found`);
    if (node.Role !== "manager") throw new FleetError("forbidden", `node ${nodeId} is a worker`);
    if (node.ManagerAddr !== addr) tx.update("node", { ...node, ManagerAddr: addr });
  });
  // The node joins with an empty log, so its earlier membership under this id must end first.
  await endMembership(manager, nodeId);
  const { runner } = manager;
  const joinedIndex = await runner.inTurn(() =>
    runner.proposeConfChange({ type: "add-learner", id: nodeId })
  );
  const managers = manager.members().map((member) => ({
    nodeId: member.nodeId,
    addr: member.addr,
  }));
  return { managers, joinedIndex };
}

/** Waits for its turn, because the manager that joined last may be getting its vote just now. */
function endMembership({ runner }: Manager, id: string): Promise<void> {
  return runner.inTurn(async (conf) => {
    if (isMember(conf, id)) await runner.proposeConfChange({ type: "remove", id });
  });
}

/**
 * Records that a node has left. This frees its host name for reuse, usually by the same machine
 * when it rejoins.
 */
async function releaseName(manager: Manager, nodeId: string): Promise<void> {
  if (!manager.runner.leading) throw notLeader();
  await manager.write(({ tx, nowMs }) => {
    const node = tx.get("node", nodeId);
    if (!node || forgetFailedJoin(tx, node, nowMs)) return;
    tx.update("node", { ...node, ...left(node) });
  });
}

/**
 * Removes a leaving node from the store if it never had a session, which means that its join
 * failed. Returns true if the node was removed.
 */
function forgetFailedJoin(tx: Transaction, node: Node, nowMs: number): boolean {
  if (node.Description !== undefined) return false;
  for (const change of nodeRemoval(tx, [node], nowMs)) tx.perform(change);
  return true;
}

const left = ({ Status }: Node) => ({
  HostnameReleased: true,
  MayReturn: false,
  Status: { ...Status, State: "down" as const, Message: "left the cluster" },
});

async function leaveRaft(manager: Manager, nodeId: string): Promise<void> {
  if (!manager.runner.leading) throw notLeader();
  await endMembership(manager, nodeId);
  await manager.write(({ tx, nowMs }) => {
    const node = tx.get("node", nodeId);
    if (!node || forgetFailedJoin(tx, node, nowMs)) return;
    const { ManagerAddr: _, ...rest } = node;
    tx.update("node", {
      ...rest,
      Role: "worker",
      Spec: { ...node.Spec, Role: "worker" },
      ...left(node),
    });
  });
}
