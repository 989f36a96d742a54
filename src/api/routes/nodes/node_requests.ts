import type { Context, Hono } from "hono";
import { FleetError } from "../../../base/errors.ts";
import type { HttpAnswer } from "../../../base/http/answer.ts";
import type { Backend } from "../../backend.ts";
import { targetOf } from "../../engine_fetch.ts";
import { answerOfNode } from "../../node_answer.ts";
import { lookUp } from "../lookup.ts";

/** Requests that do not change the node. */
const LOOKS = "about|health|reach|echo|probe";
const MAX_ANSWER_BYTES = 1024 * 1024;

/**
 * Routes that ask a node about itself or upgrade it. `/fleet/self/…` asks this node, even outside a
 * cluster. `/fleet/nodes/…` asks any node, through the managers.
 */
export function nodeRequestRoutes(app: Hono, backend: Backend): void {
  const self = (c: Context, what: string) =>
    backend.answerSelf(`${what}${queryOf(c)}`, c.req.raw.signal);
  const other = async (c: Context, what: string) => {
    const reference = c.req.param("id") ?? "";
    const { value: id } = await backend.read((view) => lookUp(view, "node", reference).ID);
    const request = { taskId: "", nodeId: id, method: c.req.method, path: `${what}${queryOf(c)}` };
    return await answerOfNode(backend, request, c.req.raw.signal);
  };
  app.get(`/fleet/self/:what{${LOOKS}}`, async (c) => whole(await self(c, c.req.param("what"))));
  app.post("/fleet/self/upgrade", async (c) => whole(await self(c, "upgrade")));
  app.get(
    `/fleet/nodes/:id/:what{${LOOKS}}`,
    async (c) => whole(await other(c, c.req.param("what"))),
  );
  app.post("/fleet/nodes/:id/upgrade", async (c) => whole(await other(c, "upgrade")));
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
