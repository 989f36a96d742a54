import type { Context } from "hono";
import { checkCommandLine } from "../../model/upgrade/old_command_line.ts";
import { WHOLE_ANSWER_HEADER } from "../../model/whole_answer.ts";
import type { RouteParts } from "./parts.ts";
import { readAnswer } from "./read.ts";
import type { Route } from "./route.ts";

/**
 * Serves a route, and projects the answer of a public one unless the client asks for all of it. The
 * projection comes after the rules on rights and sight, so it can only show less than they allow.
 */
export async function answerOf(
  { method, path, serve, project }: Route,
  c: Context,
  parts: RouteParts,
): Promise<Response> {
  checkCommandLine(`${method} ${path}`, c.req.raw);
  const response = await serve(c, parts);
  if (!project || c.req.header(WHOLE_ANSWER_HEADER) === "true") return response;
  const whole = await response.json() as never;
  return readAnswer(c, project(whole), response.headers.has("fleet-stale"));
}
