import { nodeLink } from "@/src/api/node_answer.ts";
import { read } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { FleetError } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { closedPortsOf } from "@/src/model/ports/public_ports.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import { servedOf, whomToAsk } from "../core/served.ts";
import { PROXY_CALLS } from "../model/proxy_calls.ts";
import type { Served } from "../model/served.ts";
import { seenBy } from "@/src/api/sight/narrowed_view.ts";

function serviceOf(view: View, id: string): Service {
  const service = view.get("service", id) ?? view.byName("service", id);
  if (service) return service;
  throw new FleetError("not-found", `service ${id} not found`);
}

export const servedRoute: Route = route(
  "GET /fleet/services/:id/served",
  "Check which ports and domains of a service are served now",
  {
    right: "see",
    sight: "stack",
    async serve(c, { backend, person }) {
      const [id, { signal }, link] = [c.req.param("id") ?? "", c.req.raw, nodeLink(backend)];
      const { value: asked } = await backend.read(
        (view) => whomToAsk(view, serviceOf(seenBy(view, person), id)),
        signal,
      );
      const proxies = new Map<string, string[]>();
      const [sockets] = await Promise.all([
        Promise.all(
          asked.tasks.map(({ ID: task, NodeID }) =>
            callNode(link, NodeID!, PROXY_CALLS["task-ports"], { task }, { signal })
              .then(({ Listening }) => Listening, () => undefined)
          ),
        ),
        Promise.allSettled(asked.proxies.map(async (nodeId) => {
          const counts = await callNode(link, nodeId, PROXY_CALLS["proxy-requests"], {}, {
            signal,
          });
          proxies.set(nodeId, Object.keys(counts));
        })),
      ]);
      const { value } = await backend.read(
        (view): Served =>
          servedOf(view, serviceOf(seenBy(view, person), id), { sockets, proxies }, Date.now()),
        signal,
      );
      return c.json(value);
    },
  },
);

export const closedPortsRoute: Route = route(
  "GET /fleet/closed-ports",
  "List the public addresses at which the ports of services do not answer",
  {
    right: "see",
    sight: "route",
    dashboard: "read-only",
    serve: (c, { backend, person }) =>
      read(c, backend, (view) => closedPortsOf(view, [...seenBy(view, person).all("service")])),
  },
);
