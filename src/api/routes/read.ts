import type { Context, TypedResponse } from "hono";
import type { View } from "../../model/view.ts";
import type { Backend } from "../backend.ts";
import { listResponse } from "../long_lists.ts";

/**
 * Answers with the result of `look`. The header `Fleet-Stale` is set if a majority of the managers
 * could not confirm that the result is current.
 */
export async function read<T>(
  context: Context,
  backend: Backend,
  look: (view: View, nowMs: number) => T,
): Promise<Response & TypedResponse<T, 200, "json">> {
  const { value, stale } = await backend.read(look, context.req.raw.signal);
  return readAnswer(context, value, stale);
}

/** The answer of {@link read}, for a route that adds to the result before it answers. */
export function readAnswer<T>(
  context: Context,
  value: T,
  stale: boolean,
): Response & TypedResponse<T, 200, "json"> {
  const response: Response = Array.isArray(value)
    ? listResponse(value)
    : context.json(value as unknown);
  if (stale) response.headers.set("fleet-stale", "true");
  return response as Response & TypedResponse<T, 200, "json">;
}
