import assert from "node:assert/strict";
import { Ajv } from "ajv";
import { FleetClient } from "@/client/mod.ts";
import { generatedFiles } from "@/scripts/api/generate.ts";
import { fleetRoutes } from "@/src/api/routes/fleet_routes.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { api } from "../cluster_api.ts";
import { filledCluster } from "../filled_cluster.ts";

const textOf = (path: string) =>
  Deno.readTextFileSync(new URL(`../../../${path}`, import.meta.url));

Deno.test("the generated files are current", () => {
  for (const [path, text] of Object.entries(generatedFiles())) {
    assert.ok(textOf(path) === text, `${path} is stale: run deno task api`);
  }
});

Deno.test("each /fleet route of the router is declared once", () => {
  const names = (routes: readonly { method: string; path: string }[]) =>
    routes.filter(({ path }) => path.startsWith("/fleet")).map(({ method, path }) =>
      `${method} ${path}`
    );
  assert.deepEqual(names(api().routes), [...new Set(names(fleetRoutes(FEATURES)))]);
});

Deno.test("real answers fit their schemas", async () => {
  const { send } = await filledCluster();
  const { paths } = JSON.parse(textOf("docs/openapi.json"));
  const File = "services:\n  a:\n    image: busybox\n";
  const body = { Name: "pw", TTL: 36e11, Data: "eA==", URL: "https://git.test/a.git", File };
  const ajv = new Ajv();
  let checked = 0;
  for (const method of ["post", "get", "delete"]) {
    for (const path of Object.keys(paths).filter((path) => paths[path][method])) {
      const target = path.replace("{version}", "1").replace(/\{\w+\}/g, "pw");
      const response = await send(method, target, method === "post" ? body : undefined);
      if (!response.ok) continue;
      const declared = paths[path][method].responses[response.status];
      assert.ok(declared, `${method} ${path}: status ${response.status}`);
      const schema = declared.content?.["application/json"]?.schema;
      if (!schema) continue;
      assert.ok(
        ajv.validate(schema, await response.json()),
        `${method} ${path}: ${ajv.errorsText()}`,
      );
      checked++;
    }
  }
  assert.ok(checked >= 25, `only ${checked} answers were checked`);
});

Deno.test("the client calls routes with text, JSON and empty answers", async () => {
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, api().app);
  const fleet = new FleetClient({ host: `tcp://127.0.0.1:${server.addr.port}` });
  assert.equal(await fleet.call("GET /fleet/ping", {}), "OK");
  const { ID: id } = await fleet.call("POST /fleet/tokens/create", { body: { Uses: 2 } });
  assert.equal(await fleet.call("DELETE /fleet/tokens/{id}", { params: { id } }), undefined);
});
