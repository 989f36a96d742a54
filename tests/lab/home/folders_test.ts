/** The home server without optional parts is what its README says. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { fromRoot } from "../../../scripts/run.ts";
import { STACKS_FOLDER } from "../../../src/model/bind_settings.ts";
import { HOME } from "../support/home_server/folders.ts";
import { type HomeServer, PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";

const FILES = [`${HOME}/note`, `${PROJECTS}/shop/note`, `${STACKS_FOLDER}/note`];

async function hasOwnFiles({ hosts }: HomeServer): Promise<void> {
  for (const host of hosts) {
    assert.equal(await host.sh(`cat ${FILES.join(" ")}`), host.name.repeat(FILES.length));
  }
  assert.deepEqual(FILES.filter((file) => existsSync(file)), []);
}

Deno.test("a plain home server", async (t) => {
  await withHomeServer("home-folders", { hosts: 2 }, async (server) => {
    const h1 = server.host("h1");
    await t.step("each host has its own folders, and sees the checkout", async () => {
      for (const host of server.hosts) for (const file of FILES) await host.write(file, host.name);
      await hasOwnFiles(server);
      await h1.sh(`test -f '${fromRoot("deno.json")}'`);
    });

    await t.step("Compose and fleet run in a project's folder", async () => {
      const cwd = `${PROJECTS}/shop`;
      const services = { cat: { image: "busybox:latest", volumes: [".:/here"] } };
      await h1.write(`${cwd}/compose.yaml`, JSON.stringify({ services }));
      assert.equal(await h1.sh("docker compose run --rm cat cat /here/note", { cwd }), "h1");
      assert.match(await h1.sh("fleet compose config", { cwd }), new RegExp(cwd));
      assert.match(await h1.sh("docker info"), /io\.containerd\.snapshotter/);
    });

    await t.step("the folders survive a crash", async () => {
      await h1.labHost.crash();
      await h1.labHost.boot();
      await hasOwnFiles(server);
    });
  });
});
