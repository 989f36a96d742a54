import assert from "node:assert/strict";
import { silentLogger } from "../../base/log.ts";
import { ROUTE_ROLES } from "../../core/pki/route_roles.ts";
import { RaftEndpoint } from "../../adapters/rpc/raft_transport.ts";
import { Routes } from "../../adapters/rpc/routes.ts";
import { SeededRandom } from "../../base/random.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { controlContext } from "@/tests/support/control_context.ts";
import type { Node } from "../../model/nodes/node.ts";
import type { RouteTable, RpcContext } from "../../model/calls/rpc.ts";
import { clusterOf } from "../../model/view.ts";
import type { Manager } from "../manager/manager.ts";
import { type ManagerRoutesOptions, registerManagerRoutes } from "./manager_routes.ts";
import { FEATURES } from "../../wiring/features.ts";

Deno.test("a manager registers exactly the routes in the table", () => {
  const routes = new Routes();
  const clock = new ManualClock();
  registerManagerRoutes(routes as RouteTable, {
    manager: () => undefined,
    registerFeatures: (table, manager) =>
      FEATURES.forEach((one) => one.managerCalls?.(table, manager, {})),
    trust: {} as ManagerRoutesOptions["trust"],
    clock,
    logger: silentLogger,
  });
  new RaftEndpoint({ clock, random: new SeededRandom(1), logger: silentLogger }).register(routes);
  const registered = Object.fromEntries(routes.list().map(({ name, roles }) => [name, roles]));
  assert.deepEqual(registered, ROUTE_ROLES);
});

Deno.test("without a certificate only the root, a join, its preview and a renewal by key can be requested", () => {
  const open = Object.entries(ROUTE_ROLES).filter(([, roles]) => roles.includes("anonymous"));
  assert.deepEqual(open.map(([name]) => name), ["ca.root", "ca.issue", "ca.preview", "ca.renew"]);
  const workers = Object.entries(ROUTE_ROLES).filter(([, roles]) => roles.includes("worker"));
  assert.deepEqual(workers.map(([name]) => name), [
    "accounts.find",
    ...["attachments.attach", "attachments.find", "attachments.release"],
    ...["attachments.started", "attachments.stopped"],
    ...[
      "backup.state",
      "ca.root",
      "ca.issue",
      "ca.preview",
      "ca.renew",
      "cluster.leader",
      "dispatcher.session",
      "images.ask",
      "node.leave",
      "tasks.answer",
      "tasks.awaited",
      "tunnel.meet",
    ],
  ]);
});

Deno.test("a node that leaves stays listed as down, unless it leaves because its join has failed", async () => {
  const context = controlContext();
  const { tx } = context;
  const JoinTokens = { Worker: "w", Manager: "m" };
  tx.create("cluster", { ID: "c1", Spec: {}, RootCA: { CACert: "", JoinTokens } });
  const manager = {
    runner: {
      leading: true,
      inTurn: (change: (conf: unknown) => unknown) => change({ voters: [], learners: [] }),
    },
    write: (run: (given: typeof context) => unknown) => Promise.resolve(run(context)),
  } as unknown as Manager;
  const handlers = new Map<string, Parameters<RouteTable["route"]>[2]>();
  registerManagerRoutes({
    route: (name, _options, handler) => void handlers.set(name, handler),
    streamRoute: () => {},
  }, {
    manager: () => manager,
    trust: {} as ManagerRoutesOptions["trust"],
    clock: new ManualClock(),
    logger: silentLogger,
  });
  for (const [role, route] of [["worker", "node.leave"], ["manager", "raft.leave"]] as const) {
    const leave = async (nodeId: string, node: Pick<Node, "Description">) => {
      const Status = { State: "unknown" } as const;
      tx.create("node", { ID: nodeId, Spec: { Role: role }, Role: role, Status, ...node });
      const peer = { role, nodeId, clusterId: "c1" };
      await handlers.get(route)!({}, { peer } as unknown as RpcContext);
      return tx.get("node", nodeId)?.Status.State;
    };
    assert.equal(await leave(`${role}1`, { Description: { Hostname: "h1" } }), "down");
    assert.equal(await leave(`${role}2`, {}), undefined);
  }
  // The certificates of the removed nodes can no longer be used to connect.
  assert.deepEqual(Object.keys(clusterOf(tx)?.BlockedNodes ?? {}), ["worker2", "manager2"]);
});
