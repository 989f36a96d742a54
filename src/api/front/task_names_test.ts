import assert from "node:assert/strict";
import { engineBody, engineTarget } from "./task_names.ts";

const TASK = `shop_db.1.${"x".repeat(25)}`;
const renamed = () => [{ id: "c1", name: "my.db", taskName: TASK }];

Deno.test("a task's name stands for its container, and only where a container is meant", () => {
  for (const form of ["/v1.44/containers/%/stop?t=1", "/containers/%", "/commit?a=b&container=%"]) {
    assert.equal(engineTarget(form.replace("%", TASK), renamed), form.replace("%", "c1"));
  }
  for (
    const same of [
      `/tasks/${TASK}`,
      `/containers/${TASK}-copy`,
      `/containers/create?name=${TASK}`,
      "/events?filters={",
    ]
  ) {
    assert.equal(engineTarget(same, renamed), same);
  }
  const body = (name: string): Uint8Array =>
    new TextEncoder().encode(
      JSON.stringify({
        Cmd: [TASK],
        HostConfig: { NetworkMode: `container:${name}`, VolumesFrom: [`${name}:ro`] },
      }),
    );
  assert.deepEqual(engineBody("/containers/create", body(TASK), renamed), body("c1"));
});

Deno.test("filters match the names of tasks", () => {
  const sent = (path: string, filters: object): unknown => {
    const target = engineTarget(
      `${path}?filters=${encodeURIComponent(JSON.stringify(filters))}`,
      renamed,
    );
    return JSON.parse(new URL(target, "http://engine").searchParams.get("filters")!);
  };
  assert.deepEqual(
    sent("/containers/json", { name: { "^/shop_": true }, since: { [TASK]: true } }),
    { name: ["^/shop_", "^/?my\\.db$"], since: ["c1"] },
  );
  assert.deepEqual(sent("/containers/json", { name: ["blog", "("] }), { name: ["blog", "("] });
  assert.deepEqual(sent("/events", { container: [TASK] }), { container: [TASK, "c1"] });
});
