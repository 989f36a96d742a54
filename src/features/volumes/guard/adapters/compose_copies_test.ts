import assert from "node:assert/strict";
import { makeTask } from "@/tests/support/make_task.ts";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { LABEL } from "@/src/adapters/docker/labels.ts";
import { stopCopies } from "./compose_copies.ts";

const NEVER = "0001-01-01T00:00:00Z";
const at = (hour: number): string => new Date(Date.UTC(2026, 0, 1, hour)).toISOString();

const TASK = makeTask("t1", {
  ServiceAnnotations: { Name: "shop_db", Labels: { "com.docker.stack.namespace": "shop" } },
  container: { Mounts: [{ Type: "volume", Source: "shop_data", Target: "/data" }] },
});
const COMPOSE = {
  "com.docker.compose.project": "shop",
  "com.docker.compose.service": "db",
  "com.docker.compose.oneoff": "False",
  "com.docker.compose.config-hash": "1",
};

/**
 * The task's container was created at 1:00, and has run since 5:00. Compose created its own at 2:00,
 * which is stopped. Returns the restart policy of that container, unless it is removed.
 */
async function afterStop(FinishedAt: string, policy: string) {
  const make = (Id: string, Labels: object, Created: string, State: object) => ({
    ...{ Id, Names: [`/${Id}`], Labels, Created, State, Image: "sha256:1" },
    Config: { Image: "busybox:latest", Labels },
    HostConfig: { RestartPolicy: { Name: policy } },
    Mounts: [{ Type: "volume", Name: "shop_data", Destination: "/data", RW: true }],
  });
  const containers = new Map([
    make("own", { [LABEL.taskId]: "t1" }, at(1), { Running: true, StartedAt: at(5) }),
    make("copy", COMPOSE, at(2), { Running: false, FinishedAt }),
  ].map((one) => [one.Id, one]));
  const answer = (method: string, path: string, body: unknown): unknown => {
    const [, kind, id = "", verb] = path.split("?")[0]!.split("/");
    if (kind !== "containers") return {};
    if (id === "json") return [...containers.values()];
    if (method === "DELETE") return containers.delete(id);
    if (verb === "update") Object.assign(containers.get(id)!.HostConfig, body);
    return containers.get(id);
  };
  const request: EngineApi["request"] = (method, path, options) =>
    Promise.resolve(Response.json(answer(method, path, options?.body)));
  const { signal } = new AbortController();
  const stops = await Array.fromAsync(
    stopCopies({ request } as EngineApi, [TASK], () => false, signal),
  );
  return {
    policy: containers.get("copy")?.HostConfig.RestartPolicy.Name,
    hasRun: stops.map(({ copy }) => copy.HasRun),
  };
}

Deno.test("a stopped container of Compose that was the only writer stays, and starts at no boot", async () => {
  assert.deepEqual(await afterStop(at(4), "always"), { policy: "no", hasRun: [] });
  assert.deepEqual(await afterStop(at(4), "unless-stopped"), {
    policy: "unless-stopped",
    hasRun: [],
  });
});

Deno.test("a stopped copy is removed if it has never run, or has run beside the task", async () => {
  assert.deepEqual(await afterStop(NEVER, "always"), { policy: undefined, hasRun: [false] });
  assert.deepEqual(await afterStop(at(6), "always"), { policy: undefined, hasRun: [true] });
});
