import assert from "node:assert/strict";
import { makeTask } from "@/tests/support/make_task.ts";
import { ASSIGNED, setUp } from "@/tests/support/network_sync.ts";
import { silentLogger } from "../../base/log.ts";
import type { Controller } from "../../core/task/controller.ts";
import { DEPENDS_LABEL } from "../../model/services/dependencies.ts";
import { StartOrder } from "./start_order.ts";

/** A node whose pass for a dependency's first task hangs until `go`, and two tasks that then start. */
async function startsDuringPass() {
  const { sync, clock, host, end } = setUp();
  const { promise: busy, resolve: go } = Promise.withResolvers<void>();
  const observe = host.observe;
  host.observe = () => busy.then(observe);
  sync.apply(ASSIGNED);
  await clock.settle();
  const order = new StartOrder({
    ...{ clock, logger: silentLogger, tasks: () => [], ask: () => undefined },
    untilServed: (signal) => sync.applied(signal),
  });
  const started: string[] = [];
  for (const [Name, needs] of [["web", "db=service_started"], ["other", ""]] as const) {
    const task = makeTask(Name, {
      ServiceAnnotations: { Name, Labels: { [DEPENDS_LABEL]: needs } },
    });
    const inner = {
      start: () => Promise.resolve(void started.push(Name)),
    } as unknown as Controller;
    void order.guard(task, inner).start(new AbortController().signal);
  }
  await clock.settle();
  return { clock, started, go, end };
}

Deno.test("a dependent starts only when its node leads traffic to its dependencies", async () => {
  const { clock, started, go, end } = await startsDuringPass();
  assert.deepEqual(started, ["other"]);
  go();
  await clock.settle();
  assert.deepEqual(started, ["other", "web"]);
  await end();
});

Deno.test("a pass of the networks that hangs holds a dependent back for 30 s", async () => {
  const { clock, started, go, end } = await startsDuringPass();
  await clock.advance(30_000);
  assert.deepEqual(started, ["other", "web"]);
  go();
  await end();
});
