import assert from "node:assert/strict";
import { makeTask } from "@/tests/support/make_task.ts";
import { DEPENDS_LABEL } from "../../model/services/dependencies.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { View } from "../../model/view.ts";
import { awaitedOnNode, startsFirst } from "./start_order.ts";

function waits(condition: string, db: Partial<Task>, State = "ready", nowMs = 60_000): boolean {
  const Labels = { [DEPENDS_LABEL]: `db=service_${condition}` };
  const view = {
    tasksOfNode: () => [makeTask("web", { ServiceAnnotations: { Name: "web", Labels } })],
    byName: () => ({ ID: "db" }),
    tasksOfService: () => [makeTask("db", { Status: { State: "running" }, ...db })],
    get: () => ({ Status: { State }, UpdatedAt: "1970-01-01T00:00:10Z" }),
  };
  return "web" in awaitedOnNode(view as unknown as View, "node2", nowMs);
}

Deno.test("a task waits only for a dependency that is on its way", () => {
  const saying = (Message: string) => ({ Status: { State: "running" as const, Message } });
  assert(!waits("healthy", {}));
  assert(waits("healthy", saying("health: starting")));
  assert(!waits("started", saying("health: starting")));
  assert(waits("started", saying("waits to restart")));
  assert(waits("started", { Status: { State: "pending" } }));
  assert(waits("started", {}, "unknown"), "its node may have lost its power, too");
  assert(waits("started", {}, "ready", 10_100), "its node has not reported since its hello");
  assert(!waits("started", { DesiredState: "shutdown", Status: { State: "shutdown" } }));
  assert(!waits("completed_successfully", { Status: { State: "pending" } }));
});

Deno.test("a task with a port, data or a dependency starts before a plain worker", () => {
  const Mounts = [{ Type: "volume" as const, Source: "rows", Target: "/rows" }];
  const Labels = { [DEPENDS_LABEL]: "db=service_started" };
  assert(startsFirst(makeTask("proxy", { EndpointSpec: { Ports: [{ TargetPort: 80 }] } })));
  assert(startsFirst(makeTask("db", { Spec: { ContainerSpec: { Mounts } } })));
  assert(startsFirst(makeTask("web", { ServiceAnnotations: { Name: "web", Labels } })));
  assert(!startsFirst(makeTask("worker")));
});
