import assert from "node:assert/strict";
import { CountedRegistry } from "../../support/counted_registry.ts";
import type { FleetLab } from "./fleet_lab.ts";
import { countPulls, pushApp } from "./public_app.ts";

/** The life of a public image on all hosts: its only download, an update, and the registry's limit. */
export async function pullsOnce(lab: FleetLab, folder: string): Promise<void> {
  await using registry = await CountedRegistry.start({ hostname: lab.lab.layout.gateway });
  await Deno.mkdir(folder);
  const fleet = async (tag: string, words: string) => {
    const service = {
      ...{ image: `${registry.address}/app:${tag}`, command: "sleep 1000" },
      ...{ stop_grace_period: "0s", network_mode: "none", labels: ["wud.tag.exclude=^3"] },
    };
    const services = { one: service, all: { ...service, deploy: { mode: "global" } } };
    await Deno.writeTextFile(`${folder}/compose.yaml`, JSON.stringify({ services }));
    const command = ["sh", "-c", `cd ${folder} && fleet ${words}`];
    const { code, stdout, stderr } = await lab.host("h1").exec(command, { timeoutMs: 120_000 });
    return { code, said: stdout + stderr };
  };
  await pushApp(registry, "app:1");
  const first = await fleet("1", "up");
  assert.equal(first.code, 0, first.said);
  const { gets, bytes } = countPulls(registry);
  assert.equal(gets, 2, "the index and one platform, as for Docker Compose on one host");
  assert.ok(bytes < 8e6, `${bytes} bytes for an image of 5 MB`);

  for (const tag of ["1", "2", "3"]) await pushApp(registry, `app:${tag}`);
  const { said } = await fleet("1", "stack outdated --refresh public");
  assert.match(said, /public_one .* new image .* fleet stack update public\n.* 2 \(major\) /);

  registry.intercept = () => new Response(null, { status: 429 });
  for (const words of ["up", `service create -d ${registry.address}/app:2`]) {
    assert.match((await fleet("2", words)).said, /too many requests .* nothing was changed/);
  }
  assert.match((await fleet("1", "up --pull always")).said, /429.*public_one keeps its image/);
  assert.equal((await fleet("1", "down")).code, 0);
}
