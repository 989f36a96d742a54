/** What people without the rights can see or cause through operations and the backup repository. */
import assert from "node:assert/strict";
import { fleetRoutes } from "@/src/api/routes/fleet_routes.ts";
import { clusterOf } from "@/src/model/view.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { specOf, world } from "./accounts_world.ts";

const ROUTES = fleetRoutes(FEATURES);

Deno.test("no kind of operation changes another stack's service, or shows its values", async () => {
  const { root, as, store } = await world();
  await root("POST", "/services/create", specOf("blog_web", "blog", { Env: ["KEY=hush"] }));
  const before = [...store.all("service")];
  for (const role of ["viewer", "deployer"] as const) {
    for (const Kind of ["stop", "start", "restart", "down", "wait"]) {
      const body = { Kind, Services: [{ ID: "blog_web" }], Kills: true, GraceSeconds: 0 };
      const { status, text } = await as(role)("POST", "/fleet/operations", body);
      assert.equal(status, role === "deployer" && { down: 400, wait: 200 }[Kind] || 403, text);
      assert.doesNotMatch(text, /hush|"Kills"|"GraceSeconds"/);
    }
    const { status, text } = await as(role)("GET", "/fleet/readiness");
    assert.deepEqual([status, text.includes("hush")], [200, false]);
  }
  assert.deepEqual([...store.all("service")], before);
});

Deno.test("only administrators use the backup repository, and no answer has its passwords", async () => {
  const { as, write } = await world();
  const repository = {
    ...{
      URL: "rest:http://me:hush@nas/",
      Password: "hush",
      OldPasswords: ["hush"],
      OldKeys: ["a"],
    },
    ...{ Env: { KEY: "hush" }, CreatedAt: "2026-01-01T00:00:00Z" },
  };
  write((tx) =>
    tx.update("cluster", {
      ...clusterOf(tx)!,
      BackupRepository: repository,
      FormerRepositories: [repository],
    })
  );
  for (const { method, path, dashboard } of ROUTES) {
    if (!path.startsWith("/fleet/repository")) continue;
    assert.notEqual(dashboard, "read-only", path);
    for (const role of ["viewer", "maintainer", "deployer"] as const) {
      assert.equal((await as(role)(method, path)).status, 403, `${role}: ${method} ${path}`);
    }
  }
  for (
    const path of [
      "repository",
      "repository/check",
      "stack-data",
      "problems",
      "../swarm",
      "../info",
    ]
  ) {
    const { status, text } = await as("administrator")("GET", `/fleet/${path}`);
    assert.deepEqual([status, text.includes("hush")], [200, false], path);
  }
});
