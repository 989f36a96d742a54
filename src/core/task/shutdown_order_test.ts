import assert from "node:assert/strict";
import { makeTask } from "@/tests/support/make_task.ts";
import { DEPENDS_LABEL } from "../../model/services/dependencies.ts";
import { shutdownWaves } from "./shutdown_order.ts";

const task = (Name: string, needs: string, volume?: string) =>
  makeTask(Name, {
    ServiceAnnotations: {
      Name,
      Labels: { [DEPENDS_LABEL]: needs.replace(/\w+/g, "$&=service_started") },
    },
    container: { Mounts: volume ? [{ Type: "volume", Source: volume, Target: "/data" }] : [] },
  });

const namesOf = (...args: Parameters<typeof shutdownWaves>) =>
  shutdownWaves(...args).map((wave) => wave.map(({ ID }) => ID).sort());

Deno.test("dependents stop before the tasks with copied data, and other tasks run on", () => {
  const tasks = [
    task("db", "", "rows"),
    task("api", "db,cache"),
    task("web", "api"),
    task("cache", ""),
    task("blog", "", "pages"),
  ];
  assert.deepEqual(namesOf(tasks, ["rows"]), [["web"], ["api"], ["db"]]);
});

Deno.test("tasks that depend on each other stop together", () => {
  assert.deepEqual(namesOf([task("a", "b", "rows"), task("b", "a")], ["rows"]), [["a", "b"]]);
});
