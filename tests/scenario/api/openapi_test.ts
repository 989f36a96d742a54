import assert from "node:assert/strict";
import { generatedFiles } from "@/scripts/api/generate.ts";
import { fleetRoutes } from "@/src/api/routes/fleet_routes.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { api } from "../cluster_api.ts";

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
