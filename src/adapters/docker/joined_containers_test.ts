import assert from "node:assert/strict";
import { makeTask } from "@/tests/support/make_task.ts";
import type { EngineApi } from "./engine.ts";
import { withOwners } from "./joined_containers.ts";
import { LABEL } from "./labels.ts";
import { grantedSettings } from "./setting_request.ts";

const joining = (pid: string) => makeTask("t", { container: { Labels: { "io.fleet.pid": pid } } });

Deno.test("a node joins one of fleet's containers only if the scheduler has chosen it", async () => {
  const found = { Id: "c1", Config: { Labels: { [LABEL.owner]: "n1" } } };
  const engine: EngineApi = {
    socket: "",
    request: () => Promise.resolve(Response.json(found)),
    version: () => Promise.resolve("1.44"),
  };
  const { signal } = new AbortController();
  await assert.rejects(withOwners(engine, joining("container:c1"), {}, signal), /belongs to fleet/);
  await assert.rejects(withOwners(engine, joining("service:db"), {}, signal), /container of db/);
});

Deno.test("a node refuses the host's namespaces if no manager has checked them", () => {
  assert.throws(
    () => grantedSettings(joining("host")),
    /pid: host was stored without a check of rights/,
  );
});
