import type { BuildInfo } from "@/cli/environment.ts";
import { requestRoute } from "../api/request_route.ts";
import { traced, type Tracer } from "../base/tracer.ts";
import type { Executor } from "../core/task/controller.ts";

/**
 * The global property in which the OpenTelemetry API package looks for its providers. Deno sets it
 * when the environment enables traces (`OTEL_DENO=true`).
 */
const REGISTERED = Symbol.for("opentelemetry.js.api.1");

/** Returns a tracer if tracing is enabled. The tracer module is imported lazily. */
export async function tracerOf({ version }: BuildInfo): Promise<Tracer | undefined> {
  const { [REGISTERED]: found } = globalThis as { [REGISTERED]?: { trace?: unknown } };
  if (!found?.trace) return undefined;
  const { openTelemetry } = await import("../adapters/tracing/open_telemetry.ts");
  return openTelemetry(version);
}

type Handler = (request: Request) => Promise<Response>;

/**
 * Routes that start this node's background loops. The loops run forever, so they must not become
 * part of the trace of the request that started them.
 */
const STARTS_LOOPS = new Set([
  "/swarm/init",
  "/swarm/join",
  "/swarm/unlock",
  "/fleet/backup/restore",
]);

/**
 * Records a span for each request. The span belongs to the caller's trace if the request has a
 * `traceparent` header.
 */
export function tracedApi(app: Handler, tracer: Tracer): Handler {
  return async (request) => {
    const { method, url, headers } = request;
    const route = requestRoute(url.slice(url.indexOf("/", url.indexOf("://") + 3)));
    const span = tracer.start(`${method} ${route}`, {
      parent: headers.get("traceparent") ?? tracer.current(),
      kind: "server",
      attributes: { "http.request.method": method, "http.route": route },
    });
    const answer = () => app(request);
    try {
      const response = await (STARTS_LOOPS.has(route) ? answer() : tracer.within(span, answer));
      span.set({ "http.response.status_code": response.status });
      span.end(response.status >= 500 ? new Error(`status ${response.status}`) : undefined);
      return response;
    } catch (error) {
      span.end(error);
      throw error;
    }
  };
}

/**
 * Wraps the executor so that it records a span when it prepares a task and when it starts a task.
 * This applies only to tasks that result from a traced request.
 */
export function tracedExecutor<E extends Executor>(executor: E, nodeId: string, tracer: Tracer): E {
  const controllerOf = executor.controller.bind(executor);
  executor.controller = (task) => {
    const controller = controllerOf(task);
    if (task.Trace === undefined) return controller;
    const options = {
      parent: task.Trace,
      attributes: {
        "fleet.task": task.ID,
        "fleet.node": nodeId,
        "fleet.service": task.ServiceAnnotations?.Name ?? "",
      },
    };
    const prepare = controller.prepare.bind(controller);
    const start = controller.start.bind(controller);
    controller.prepare = (...args) =>
      traced(tracer, "task prepare", options, () => prepare(...args));
    controller.start = (...args) => traced(tracer, "task start", options, () => start(...args));
    return controller;
  };
  return executor;
}
