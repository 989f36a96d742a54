import type { Backend } from "@/src/api/backend.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { lookUp } from "@/src/api/routes/lookup.ts";
import { read } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { messageOf } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { bool, list, obj, opt, str } from "@/src/model/json.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { checkSights, checkWanted } from "./core/methods.ts";
import { listFloating } from "./core/problems.ts";
import { FLOATING_CALLS } from "./model/floating.ts";

const AddBody = obj({ Address: str, Nodes: opt(list(str)), Force: opt(bool) });

export const floatingRoutes: readonly Route[] = [
  route("GET /fleet/floating", "List floating addresses", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    serve: (c, { backend }) => read(c, backend, (view, nowMs) => listFloating(view, nowMs)),
  }),
  route("POST /fleet/floating", "Add a floating address, or change its nodes", {
    body: [AddBody, "floating address"],
    async serve(c, { backend, body: { Address: name, Nodes = [], Force = false } }) {
      const { value: { nodes, members, isNew } } = await backend.read((view) => {
        const nodes = Nodes.map((reference) => lookUp(view, "node", reference).ID);
        return {
          nodes,
          members: checkWanted(view, { name, nodes }),
          isNew: !view.get("floating", name),
        };
      });
      if (isNew) {
        checkSights(
          name,
          await Promise.all(members.map((node) => check(backend, node, name))),
          Force,
        );
      }
      await backend.call("floating.add", { name, nodes }, c.req.raw.signal);
      return c.body(null, 200);
    },
  }),
  route("DELETE /fleet/floating/:address", "Remove a floating address", {
    async serve(c, { backend }) {
      await backend.call("floating.remove", { name: c.req.param("address") }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
];

async function check(backend: Backend, node: Node, address: string) {
  try {
    const sight = await callNode(nodeLink(backend), node.ID, FLOATING_CALLS["floating-check"], {
      address,
    }, {});
    return { node: nodeName(node), ...sight };
  } catch (error) {
    return { node: nodeName(node), Problem: messageOf(error) };
  }
}
