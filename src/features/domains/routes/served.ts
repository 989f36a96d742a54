import { nodeLink } from "@/src/api/node_answer.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { read } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { FleetError } from "@/src/base/errors.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { closedPortsOf } from "@/src/model/ports/public_ports.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import { entranceOf, servicesWithAddress } from "../core/entrances.ts";
import { type Answers, servedOf, whomToAsk } from "../core/served.ts";
import { PROXY_CALLS } from "../model/proxy_calls.ts";
import type { Entrance, Served } from "../model/served.ts";
import { seenBy } from "@/src/api/sight/narrowed_view.ts";

const SERVICES_AT_ONCE = 16;

function serviceOf(view: View, id: string): Service {
  const service = view.get("service", id) ?? view.byName("service", id);
  if (service) return service;
  throw new FleetError("not-found", `service ${id} not found`);
}

/** Asks the nodes of a service's tasks, and those of the proxy, what they see now. */
async function askNodes(
  { backend }: RouteParts,
  asked: ReturnType<typeof whomToAsk>,
  signal: AbortSignal,
): Promise<Answers> {
  const link = nodeLink(backend);
  const proxies = new Map<string, string[]>();
  const [sockets] = await Promise.all([
    Promise.all(
      asked.tasks.map(({ ID: task, NodeID }) =>
        callNode(link, NodeID!, PROXY_CALLS["task-ports"], { task }, { signal })
          .then(({ Listening }) => Listening, () => undefined)
      ),
    ),
    Promise.allSettled(asked.proxies.map(async (nodeId) => {
      const counts = await callNode(link, nodeId, PROXY_CALLS["proxy-requests"], {}, { signal });
      proxies.set(nodeId, Object.keys(counts));
    })),
  ]);
  return { sockets, proxies };
}

export const servedRoute: Route = route(
  "GET /fleet/services/:id/served",
  "Check which ports and domains of a service are served now",
  {
    right: "see",
    sight: "stack",
    async serve(c, parts) {
      const { backend, person } = parts;
      const { signal } = c.req.raw;
      const find = (view: View) => serviceOf(seenBy(view, person), c.req.param("id") ?? "");
      const { value: asked } = await backend.read((view) => whomToAsk(view, find(view)), signal);
      const answers = await askNodes(parts, asked, signal);
      const { value } = await backend.read(
        (view): Served => servedOf(view, find(view), answers, Date.now()),
        signal,
      );
      return c.json(value);
    },
  },
);

export const entrancesRoute: Route = route(
  "GET /fleet/stacks/:stack/entrances",
  "List the addresses of a stack, and check which are served now",
  {
    right: "see",
    sight: "stack",
    async serve(c, parts) {
      const entrances = await checkEntrances(parts, c.req.param("stack") ?? "", c.req.raw.signal);
      return c.json(entrances);
    },
  },
);

export async function checkEntrances(
  parts: RouteParts,
  stack: string,
  signal: AbortSignal,
): Promise<Entrance[]> {
  const { backend, person } = parts;
  const servicesIn = (view: View) => servicesWithAddress(seenBy(view, person), stack);
  const { value: questions } = await backend.read(
    (view) => servicesIn(view).map((service) => ({ id: service.ID, ...whomToAsk(view, service) })),
    signal,
  );
  if (questions.length === 0) return [];
  const answers = new Map<string, Answers>();
  await runPool(questions, { limit: SERVICES_AT_ONCE, signal }, async (asked) => {
    answers.set(asked.id, await askNodes(parts, asked, signal));
  });

  const { nodeId } = parts.own.localState();
  const { value } = await backend.read(
    (view) =>
      servicesIn(view).filter(({ ID }) => answers.has(ID)).map((service) => {
        const served = servedOf(view, service, answers.get(service.ID)!, Date.now());
        return entranceOf(seenBy(view, person), service, served, nodeId);
      }),
    signal,
  );
  return value;
}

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
