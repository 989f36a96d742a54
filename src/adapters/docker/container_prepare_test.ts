import assert from "node:assert/strict";
import type { Task } from "../../model/tasks/task.ts";
import type { EngineApi } from "./engine.ts";
import { LABEL } from "./labels.ts";
import { freeName } from "./container_prepare.ts";

Deno.test("a task's name is taken only from its own copies, and one that has run is kept", async () => {
  const task = { ID: "t1" } as Task;
  for (
    const [owner, Status, expected] of [
      ["t1", "created", ["DELETE /containers/c2"]],
      ["t1", "exited", ["POST /containers/c2/rename?name=t1-c2"]],
      ["other", "created", []],
    ] as const
  ) {
    const changes: string[] = [];
    const request = async (method: string, path: string) => {
      if (method !== "GET") changes.push(`${method} ${path}`);
      const Config = { Labels: { [LABEL.taskId]: owner } };
      return Response.json({ Id: "c2", State: { Status }, Config });
    };
    await freeName({ request } as unknown as EngineApi, task, new AbortController().signal);
    assert.deepEqual(changes, expected);
  }
});
