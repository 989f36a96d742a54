/** A plan names each change that was made elsewhere and that it would undo. */
import assert from "node:assert/strict";
import { DOMAIN_LABEL } from "@/src/model/domains/service_domains.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { resumedSpec, withStop } from "@/src/model/services/stopped.ts";
import { STACK, World } from "./world.ts";

const FILE = `services:
  web: {image: "app:1", environment: [A=1], configs: [motd]}
  api: {image: "app:1"}
configs: {motd: {file: motd.txt}}
`;

async function running(): Promise<World> {
  const world = new World();
  world.write({ "compose.yaml": FILE, "motd.txt": "hello" });
  await world.fleet("up");
  return world;
}

const withDomain = (spec: ServiceSpec) => ({
  ...spec,
  Labels: { ...spec.Labels, [DOMAIN_LABEL]: "shop.example.com:80" },
});
const scaled = (spec: ServiceSpec) => ({ ...spec, Mode: { Replicated: { Replicas: 3 } } });
const differences = async (world: World) => (await world.ask("GET", STACK)).Differences;

Deno.test("fleet up names a domain from the dashboard before it removes it", async () => {
  await using world = await running();
  await world.update("web", withDomain, "ann");
  await world.update("web", scaled, "dora");
  assert.match(await world.fleet("stack ls"), /shop differs from its file: .*ann has changed/);
  for (const line of ["up --dry-run", "up"]) {
    const text = await world.fleet(line);
    assert.match(text, /shop_web: ann has changed .*fleet\.domain.*, and this deployment undoes/);
    assert.match(text, /shop_web: dora has changed (Mode|Replicas)/);
  }
  assert.match(world.versions().at(-1)!.Warnings.join(), /ann has changed/);
  assert.deepEqual(await differences(world), []);
  assert.doesNotMatch(await world.fleet("up"), /undoes/);
});

Deno.test("the editor and a rollback name the domain too", async () => {
  await using world = await running();
  world.write({ "compose.yaml": FILE.replace("A=1", "A=2") });
  await world.fleet("up");
  await world.update("web", withDomain, "ann");
  const { Notes } = await world.ask("POST", `${STACK}/plan`, await world.editor());
  assert.match(Notes.join(), /ann has changed/);
  assert.match(await world.fleet("stack rollback -y shop"), /ann has changed/);
});

Deno.test("a change that the file has taken up, or that was taken back, is not named", async () => {
  await using world = await running();
  await world.update("web", withDomain, "ann");
  await world.update("web", (spec) => spec, "ann", "&rollback=previous");
  assert.deepEqual(await differences(world), []);
  await world.update("api", scaled, "ann");
  world.write({ "compose.yaml": FILE.replace("api: {", "api: {deploy: {replicas: 3}, ") });
  assert.doesNotMatch(await world.fleet("up"), /undoes/);
  assert.deepEqual(await differences(world), []);
});

Deno.test("a stop and a start are no difference from the file", async () => {
  await using world = await running();
  await world.update("web", withStop, "ann");
  await world.update("web", (spec) => resumedSpec(spec)!, "ann");
  assert.deepEqual(await differences(world), []);
  await world.update("web", withStop, "ann");
  await world.update("web", scaled, "ann");
  assert.doesNotMatch((await differences(world)).join(), /stopped/);
});

Deno.test("a deployment of one service leaves the changes of the others on record", async () => {
  await using world = await running();
  await world.update("web", withDomain, "ann");
  assert.doesNotMatch(await world.fleet("up api"), /undoes/);
  assert.equal((await differences(world)).length, 1);
  assert.match(await world.fleet("up"), /ann has changed/);
});

Deno.test("a stack differs from its file after the rollback of one service", async () => {
  await using world = await running();
  world.write({ "compose.yaml": FILE.replace("A=1", "A=broken") });
  await world.fleet("up");
  await world.update("web", (spec) => spec, "ann", "&rollback=previous");
  assert.match((await differences(world)).join(), /ann has changed .* of shop_web/);
  assert.match(await world.fleet("up --dry-run"), /ann has changed/);
});

Deno.test("fleet up names an edit of the stored file, and the editor does not", async () => {
  await using world = await running();
  const edit = (text: string) => text.replace("A=1", "A=2");
  await world.fleet("stack edit -y shop", { as: "dora", edit });
  assert.deepEqual((await world.deploy(await world.editor())).Warnings, []);
  assert.match(await world.fleet("up -y"), /shop_web: dora has changed .* in version 2, and this/);
});

Deno.test("fleet up names a removed service and a rotated config", async () => {
  await using world = await running();
  await world.ask("DELETE", "/services/shop_api", undefined, "ann");
  await world.rotate("config", "shop_motd", "changed", "dora");
  const text = await world.fleet("up -y");
  assert.match(text, /shop_api: ann has removed it/);
  assert.match(text, /config shop_motd: dora has changed its data/);
});

Deno.test("a rollback passes over a version that only has the own files of a merged one", async () => {
  await using world = new World();
  const text = (word: string) =>
    `services: {web: {image: "app:1", command: [${word}]}}\nx-fleet-rules: compose\n`;
  for (const word of ["first", "second"]) await world.deploy({ File: text(word) });
  world.write({ "compose.yaml": text('"$WORD"'), ".env": "WORD=second" });
  assert.match(await world.fleet("up"), /is unchanged/);
  await world.fleet("stack rollback -y shop");
  assert.deepEqual(world.container("web").Args, ["first"]);
});
