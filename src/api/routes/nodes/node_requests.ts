import type { Context } from "hono";
import { FleetError } from "../../../base/errors.ts";
import type { HttpAnswer } from "../../../base/http/answer.ts";
import { MACHINE_CALLS } from "../../../model/calls/kernel_calls.ts";
import type { NodeCall } from "../../../model/calls/node_call.ts";
import type { Backend } from "../../backend.ts";
import { targetOf } from "../../engine_fetch.ts";
import { answerOfNode } from "../../node_answer.ts";
import { lookUp } from "../lookup.ts";
import { type Route, route } from "../route.ts";
import { plainText } from "../query.ts";

const MAX_ANSWER_BYTES = 1024 * 1024;

/**
 * Routes that ask a node about itself or upgrade it. `/fleet/self/…` asks this node, even outside a
 * cluster. `/fleet/nodes/…` asks any node, through the managers.
 */
export const nodeRequestRoutes = (who: "self" | "nodes/:id"): readonly Route[] => [
  route(`GET /fleet/${who}/about`, "Show a node's version", {
    ...(who === "self" ? {} : { right: "see" } as const),
    serve: relay(MACHINE_CALLS.about),
  }),
  route(`GET /fleet/${who}/health`, "Check a node's machine", {
    ...(who === "self" ? {} : { right: "see", dashboard: "read-only" } as const),
    serve: relay(MACHINE_CALLS.health),
  }),
  route(`GET /fleet/${who}/disks`, "Measure what fills a node's disks", {
    serve: relay(MACHINE_CALLS.disks),
  }),
  route(`GET /fleet/${who}/wireguard`, "Show a node's paths through WireGuard", {
    ...(who === "self" ? {} : { right: "see" } as const),
    serve: relay(MACHINE_CALLS.wireguard),
  }),
  route(`GET /fleet/${who}/reach`, "Test a TCP connection from a node", {
    query: { address: plainText },
    serve: relay(MACHINE_CALLS.reach),
  }),
  route(`GET /fleet/${who}/echo`, "Let a node answer UDP probes", {
    query: { port: plainText, local: plainText },
    serve: relay(MACHINE_CALLS.echo),
  }),
  route(`GET /fleet/${who}/probe`, "Send UDP probes from a node", {
    query: { address: plainText, mtu: plainText, local: plainText },
    serve: relay(MACHINE_CALLS.probe),
  }),
  route(`GET /fleet/${who}/overlay`, "Test the overlay networks from a node to another", {
    query: { peer: plainText },
    serve: relay(MACHINE_CALLS.overlay),
  }),
  route(`POST /fleet/${who}/upgrade`, "Upgrade a node", {
    query: {
      source: plainText,
      version: plainText,
      channel: plainText,
      force: plainText,
      unsigned: plainText,
      allowDowngrade: plainText,
      rehearse: plainText,
      check: plainText,
    },
    serve: relay(MACHINE_CALLS.upgrade),
  }),
];

export const addressRoute: Route = route(
  "POST /fleet/self/address",
  "Tell this node its new address, or a manager's",
  {
    query: {
      address: plainText,
      manager: plainText,
      listenAddr: plainText,
      dataPathAddr: plainText,
    },
    serve: relay(MACHINE_CALLS.address),
  },
);

/** Passes the query on as it is, because the node may have another version. */
function relay({ name }: NodeCall) {
  return async (c: Context, { backend }: { readonly backend: Backend }) => {
    const [reference, path] = [c.req.param("id"), `${name}${queryOf(c)}`];
    if (reference === undefined) return whole(await backend.answerSelf(path, c.req.raw.signal));
    const { value: id } = await backend.read((view) => lookUp(view, "node", reference).ID);
    const request = { taskId: "", nodeId: id, method: c.req.method, path };
    return whole(await answerOfNode(backend, request, c.req.raw.signal));
  };
}

function queryOf(c: Context): string {
  const query = targetOf(c).split("?", 2)[1];
  return query ? `?${query}` : "";
}

async function whole(answer: HttpAnswer): Promise<Response> {
  const parts: Uint8Array[] = [];
  let size = 0;
  for await (const part of answer.body) {
    size += part.length;
    if (size > MAX_ANSWER_BYTES) throw new FleetError("invalid", "the node's answer is too long");
    parts.push(part);
  }
  const body = new Blob(parts as Uint8Array<ArrayBuffer>[]);
  return new Response(body, {
    status: answer.status,
    // Nodes always answer in JSON, so set this content type regardless of what the node sent.
    headers: { "content-type": "application/json" },
  });
}
