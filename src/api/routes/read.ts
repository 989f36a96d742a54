import type { Context } from "hono";
import type { View } from "../../model/view.ts";
import type { Backend } from "../backend.ts";

/**
 * Answers with the result of `look`. The header `Fleet-Stale` is set if a majority of the managers
 * could not confirm that the result is current.
 */
export async function read(
  context: Context,
  backend: Backend,
  look: (view: View) => unknown,
): Promise<Response> {
  const { value, stale } = await backend.read(look, context.req.raw.signal);
  const response = context.json(value);
  if (stale) response.headers.set("fleet-stale", "true");
  return response;
}
