import assert from "node:assert/strict";
import { specOf, world } from "../access/accounts_world.ts";

Deno.test("a returned restart policy has a Window of 0 only if that was given, as in Swarm", async () => {
  const { root, as } = await world();
  for (const [name, RestartPolicy] of Object.entries({ a: undefined, b: {}, c: { Window: 0 } })) {
    const spec = specOf(name, "shop");
    await root("POST", "/services/create", {
      ...spec,
      TaskTemplate: { ...spec.TaskTemplate, RestartPolicy },
    });
    for (const path of ["", `/${name}`, `/${name}?insertDefaults=true`]) {
      const { status, text } = await as("deployer")("GET", `/services${path}`);
      assert.equal(status, 200);
      assert.equal(/"Window":0\b/.test(text), name === "c", `${name}: ${path}`);
    }
  }
});
