/** The machine dies after a rollback with the data, before its standby has got the older data. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { HOME } from "../support/home_server/folders.ts";
import { withHomeServer } from "../support/home_server/home_server.ts";

const WAIT_MS = 180_000;

/** The program notes each start with its version. */
const fileOf = (version: number): string => `
services:
  db:
    image: notes:${version}
    init: true
    restart: always
    volumes: ["rows:/data"]
    command: [sh, -c, "echo ${version} >>/data/starts; exec sleep 9999"]
volumes: { rows: {} }
`;

Deno.test("after a rollback, the advice brings back the standby's data with its version", async () => {
  await withHomeServer("standby-rollback", { hosts: 3 }, async (server) => {
    const [h1, h2, cwd] = [server.host("h1"), server.host("h2"), `${HOME}/notes`];
    await server.form({ managers: 3 });
    await h1.sh("docker tag busybox:latest notes:1; docker tag busybox:latest notes:2");
    await h1.write(`${cwd}/compose.yaml`, fileOf(1));
    await h1.sh("fleet up -d", { cwd });
    await h1.write(`${cwd}/compose.yaml`, fileOf(2));
    await h1.sh("fleet up --safe --yes; fleet stack standby", { cwd });
    // No copy gets through from now on.
    await h1.sh("iptables -I INPUT -p tcp --dport 7946 -j REJECT");
    await h1.sh("fleet stack rollback --data --yes notes");
    await h1.labHost.crash();

    /** Waits until doctor names a command with these first words, and types it. */
    const follow = async (words: string): Promise<void> => {
      const pattern = new RegExp(`${words} [^,;"]*`);
      let command = "";
      await until(
        `doctor names ${words}`,
        async () => {
          [command = ""] = pattern.exec((await h2.try("fleet doctor --format json")).stdout) ?? [];
          return command !== "";
        },
        WAIT_MS,
        2_000,
      );
      await h2.sh(`${command} --yes`);
    };
    await follow("fleet stack rollback");
    await follow("fleet volume restore");

    const [running, ...others] = await server.lab.containers("notes_db");
    assert.deepEqual(others, []);
    const starts = await server.host(running!.host).sh(
      `docker exec ${running!.id} cat /data/starts`,
    );
    assert.equal(starts, "1\n2\n2\n");
  });
});
