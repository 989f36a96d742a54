import assert from "node:assert/strict";
import { composeCluster } from "@/tests/support/compose_cluster.ts";

const files = {
  "compose.yaml": `services:
  db: {provider: {type: cloud, options: {size: 2, name: shop}}}
  cache: {image: redis}
  web: {image: nginx, depends_on: [db, cache], environment: [REGION=mine, OWN=1]}
`,
};

const METADATA = {
  up: { parameters: [{ name: "size" }] },
  down: { parameters: [{ name: "name" }] },
};

const answering = (...messages: readonly (readonly [string, string])[]) => ({
  files,
  program: (args: readonly string[]) =>
    args.includes("metadata")
      ? JSON.stringify(METADATA)
      : messages.map(([type, message]) => JSON.stringify({ type, message })).join("\n"),
});

Deno.test("a provider's variables reach the services that depend on it", async () => {
  await using cluster = composeCluster();
  const options = answering(["setenv", "URL=a=$b"], ["rawsetenv", "REGION=east"]);
  const { code, err } = await cluster.fleet("compose up -d", options);
  assert.equal(code, 0, err);
  assert.match(err, /overrides the variable REGION of web/);
  const { Env } = cluster.service("work_web")!.Spec.TaskTemplate!.ContainerSpec!;
  assert.deepEqual(Env?.toSorted(), ["DB_URL=a=$b", "OWN=1", "REGION=east"]);
  assert.equal(cluster.service("work_db"), undefined);
});

Deno.test("only the commands that concern a provider run it", async () => {
  await using cluster = composeCluster();
  for (
    const [line, ...expected] of [
      ["up -d --dry-run"],
      ["up -d cache"],
      ["up -d", "up --size=2 db"],
      ["ps"],
      ["config"],
      ["stop"],
      ["down web"],
      ["down", "down --name=shop db"],
    ]
  ) {
    const { code, err, env } = await cluster.fleet(`compose ${line}`, answering());
    assert.equal(code, 0, `${line}: ${err}`);
    assert.deepEqual(
      env.programs.map(({ args }) => args.slice(2).join(" ")).filter(Boolean),
      expected,
    );
  }
});

Deno.test("a provider that fails stops the deployment", async () => {
  await using cluster = composeCluster();
  const { code, err } = await cluster.fleet("compose up -d", answering(["error", "no quota"]));
  assert.deepEqual([code, cluster.writes], [1, []]);
  assert.match(err, /cloud has failed for db: no quota/);
});
