import type { Feature } from "@/src/features/feature.ts";
import { addFloating, floatingReach } from "./core/members.ts";
import { methods } from "./core/methods.ts";
import { problems } from "./core/problems.ts";
import { watchHolders } from "./holder_watch.leader.ts";
import { Floating } from "./model/floating.ts";
import type { NodeAddresses } from "./node_addresses.node.ts";
import { floatingRoutes } from "./floating.routes.ts";
import { addressCalls, openAddresses } from "./addresses.wiring.ts";

export const floating: Feature<NodeAddresses> = {
  name: "floating",
  tables: { floating: Floating },
  methods,
  // Floating addresses belong to the machines, and lead to all apps.
  sight: { floating: { show: (floating) => floating } },
  problems,
  hasAddress: (view, address) => view.get("floating", address) !== undefined,
  routes: floatingRoutes,
  audited: { floating: "name" },
  assign: (set, view, _tasks, nodeId) => addFloating(set, view, nodeId),
  reach: floatingReach,
  open: openAddresses,
  ports: (own) => ({ floating: own }),
  nodeCalls: addressCalls,
  lead: (leader) => leader.group.go("floating addresses", (signal) => watchHolders(leader, signal)),
};
