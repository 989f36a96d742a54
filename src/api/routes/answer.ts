import type { Context } from "hono";
import { FrontRequest } from "../front/front_request.ts";
import { FrontResponse } from "../front/front_response.ts";

/**
 * Answers with `value` as JSON, or without a body. It is faster than `context.json` for clients of
 * the front, but ignores headers that were set on `context`: set them on the result, in lower case.
 */
export function answer(context: Context, status: 200 | 201 | 204, value?: unknown): Response {
  const json = value === undefined ? undefined : JSON.stringify(value);
  if (context.req.raw instanceof FrontRequest) return new FrontResponse(status, json).asResponse();
  const headers = json === undefined ? {} : { "content-type": "application/json" };
  return new Response(json, { status, headers });
}
