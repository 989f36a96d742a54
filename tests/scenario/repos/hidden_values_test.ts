import assert from "node:assert/strict";
import { migrate } from "../../support/migration.ts";
import { world } from "../access/accounts_world.ts";

const LOGIN = "ann:$2y$05$ixIVoBtEsTqwVjw2d6jfauwm1jOnXSOTPbd5HK3vNf9lzpGfCW9xe";

Deno.test("the plans that 0.7.0 has stored for a repository lose their values", async () => {
  const { as, store, write } = await world();
  const lines = [
    "    image: web:1 -> web:2",
    "    Env: PASSWORD=old -> PASSWORD=hunter2\nhunter2",
    "    command: --pass hunter2 -> --pass hunter3",
    "    healthcheck.test: ping -a hunter2",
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
  write((tx) => {
    const cluster = tx.get("cluster", "cluster1")!;
    tx.update("cluster", { ...cluster, Levels: { kernel: 7, repos: 7 } });
  });
  migrate({ store, write });
  const { text } = await as("viewer")("GET", "/fleet/repos/home");
  assert.match(text, /web:2.*Env: \(hidden\)/);
  assert.doesNotMatch(text, /hunter|ixIVo/);
});
