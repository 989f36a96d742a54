/** One switch keeps a whole app ready on another machine, which takes over after a power cut. */
import assert from "node:assert/strict";
import type { StandbyState } from "@/src/model/stacks/standby_state.ts";
import { until } from "../../support/until.ts";
import { powerOn } from "../support/home_server/events.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";

const FOLDER = `${PROJECTS}/shop`;
const PROMISED_MS = 90_000;

/** Each writer has its own kind of data. `web` has none, and an image that only h1 has. */
const FILE = `
x-writer: &writer
  image: busybox:latest
  init: true
  restart: always
  command: [sh, -c, "echo start >>/data/starts; exec httpd -f -h /data"]
services:
  db: { <<: *writer, volumes: ["db:/data"] }
  files: { <<: *writer, volumes: ["./data:/data", "./note:/data/note"] }
  cache: { <<: *writer, volumes: ["/data"] }
  web:
    image: own-app:1
    init: true
    restart: always
    depends_on: [db]
    volumes: ["./page.txt:/page.txt:ro", "./html:/html:ro"]
    command: [/bin/sh, -c, "exec sleep 9999"]
volumes: { db: {} }
`;
const SERVICES = ["db", "files", "cache", "web"];
/** What `web` sees of its files, and of the three other services over the app's network. */
const LOOK = "cat /page.txt /html/*; timeout 3 wget -qO- http://files/note || exit 1; " +
  "for name in db files cache; do " +
  "timeout 3 wget -qO- http://$name/starts || exit 1; done";

Deno.test("an app with a standby runs on another machine within 90 s of a power cut", async () => {
  await withHomeServer("standby", { hosts: 3 }, async (server) => {
    const { lab } = server;
    const h1 = server.host("h1");
    await server.form({ managers: 3 });
    await h1.sh("docker export $(docker create busybox:latest true) | docker import - own-app:1");
    await h1.write(`${FOLDER}/compose.yaml`, FILE);
    await h1.sh("mkdir html; echo deployed | tee page.txt html/a note; fleet up", { cwd: FOLDER });
    // Like most editors, `sed -i` replaces a file by a new one.
    await h1.sh("sed -i s/deployed/edited/ page.txt html/a note", { cwd: FOLDER });

    const said = await h1.sh("fleet stack standby", { cwd: FOLDER });
    const [, spare] = /shop is ready on (h[23])/.exec(said) ?? assert.fail(said);
    assert.match(said, /starts on h[23] by itself/);

    const cutAtMs = Date.now();
    await h1.labHost.crash();
    const containersOnSpare = async () =>
      (await Promise.all(SERVICES.map((key) => lab.containers(`shop_${key}`))))
        .flat().filter(({ host }) => host === spare);
    await until("all services run again", async () => {
      const running = await containersOnSpare();
      if (running.length < SERVICES.length) return false;
      const seen = await server.host(spare!)
        .must(["docker", "exec", running.at(-1)!.id, "/bin/sh", "-c", LOOK]);
      // Each writer has found the line of its first start.
      assert.equal(seen, "edited\n".repeat(3) + "start\n".repeat(6));
      return true;
    }, PROMISED_MS).catch(async (error) => {
      console.log(await server.host(spare!).sh("fleet stack ps --no-trunc shop; fleet volume ls"));
      throw error;
    });
    console.log(`the app ran again after ${Date.now() - cutAtMs} ms`);

    await powerOn(h1);
    await until("the standby is ready again", async () => {
      const state = await lab.get<StandbyState>(spare!, "/fleet/stacks/shop/standby");
      return state.State === "ready" && state.Failover.Kind === "automatic";
    }, 120_000);
    assert.equal((await containersOnSpare()).length, SERVICES.length);
    assert.equal(await h1.read(`${FOLDER}/data/starts`), "start\n");
  });
});
