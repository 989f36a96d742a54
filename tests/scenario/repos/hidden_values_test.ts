import assert from "node:assert/strict";
import { world } from "../access/accounts_world.ts";

const LOGIN = "ann:$2y$05$ixIVoBtEsTqwVjw2d6jfauwm1jOnXSOTPbd5HK3vNf9lzpGfCW9xe";

Deno.test("a repository's waiting and manual changes hide the same values", async () => {
  const { root, as, store } = await world();
  const lines = [
    "    image: web:1 -> web:2",
    "    Env: PASSWORD=old -> PASSWORD=hunter2\nhunter2",
    `    Labels.fleet.domain.logins: ${LOGIN}`,
    '    ContainerSpec.Labels: …users":"ann:ixIVo"}',
  ];
  const at = "2026-01-01T00:00:00Z";
  const object = {
    ...{ ID: "r1", Version: { Index: 1 }, CreatedAt: at, UpdatedAt: at },
    Spec: { Name: "home", URL: "https://git.example.com/home.git", EveryMs: 60_000 },
    Stacks: [{ Name: "shop", Waiting: lines, Changed: lines }],
  };
  store.apply(store.index + 1, [{ op: "create", table: "repo", object }]);
  await root("POST", "/fleet/policy", { ViewerEnv: "names" });
  for (const path of ["/fleet/repos", "/fleet/repos/home"]) {
    const seenBy = async (role: string) => {
      const { text } = await as(role)("GET", path);
      return ["web:2", "hunter2", "ixIVo"].filter((value) => text.includes(value));
    };
    assert.deepEqual(await seenBy("viewer"), ["web:2"]);
    assert.deepEqual(await seenBy("maintainer"), ["web:2", "hunter2"]);
    assert.deepEqual(await seenBy("administrator"), ["web:2", "hunter2", "ixIVo"]);
  }
});
