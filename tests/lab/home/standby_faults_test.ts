/** A standby takes over after faults that leave its app's machine alive, or its update half done. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { DATA, HOME } from "../support/home_server/folders.ts";
import { withHomeServer } from "../support/home_server/home_server.ts";
import type { HomeHost } from "../support/home_server/home_host.ts";
import type { StandbyState } from "@/src/model/stacks/standby_state.ts";

const PROMISED_MS = 90_000;

/** The program notes each start with its version, and then runs on whatever its disk does. */
const fileOf = (source: string, version: string): string => `
services:
  db:
    image: busybox:latest
    init: true
    restart: always
    volumes: ["${source}:/data"]
    command: [sh, -c, "echo ${version} >>/data/starts; exec sleep 9999"]
${source.startsWith("/") ? "" : `volumes: { ${source}: {} }`}
`;

/** Returns the name of the standby's machine. */
async function deployWithStandby(h1: HomeHost, app: string, source: string): Promise<string> {
  const cwd = `${HOME}/${app}`;
  await h1.write(`${cwd}/compose.yaml`, fileOf(source, "old"));
  const said = await h1.sh("fleet up -d; fleet stack standby", { cwd });
  return /is ready on (h[23])/.exec(said)?.[1] ?? assert.fail(said);
}

Deno.test("a standby takes over", async (t) => {
  const options = {
    hosts: 3,
    parts: ["data disk"],
    dataDisk: { mib: 1024, fileSystem: "xfs" },
  } as const;
  await withHomeServer("standby-faults", options, async (server) => {
    const h1 = server.host("h1");
    await server.form({ managers: 3 });
    await h1.sh(`mkdir ${DATA}/shop`);
    const shopSpare = await deployWithStandby(h1, "shop", `${DATA}/shop`);
    const notesSpare = await deployWithStandby(h1, "notes", "rows");
    assert.notEqual(notesSpare, shopSpare);

    const untilRuns = (app: string, name: string, starts: RegExp) =>
      until(
        `${app} runs on ${name}`,
        async () => {
          const running = (await server.lab.containers(`${app}_db`)).find(({ host }) =>
            host === name
          );
          if (!running) return false;
          assert.match(
            await server.host(name).sh(`docker exec ${running.id} cat /data/starts`),
            starts,
          );
          return true;
        },
        PROMISED_MS,
        1_000,
      ).catch(async (error) => {
        console.log(await server.host(name).sh(`fleet stack ps --no-trunc ${app}; fleet status`));
        throw error;
      });

    await t.step("when the data's disk dies", async () => {
      await h1.sh(`xfs_io -x -c shutdown ${DATA}`);
      await untilRuns("shop", shopSpare, /^old\nold\n$/);
      assert.equal((await server.lab.containers("shop_db")).length, 1);
      assert.match(await h1.sh("fleet stack ps --no-trunc shop"), /the disk with .* has failed/);
    });

    await t.step("when the next disk drops off its cable, and is unmounted", async () => {
      await until(
        "the new standby is on the machine whose disk works",
        async () => {
          const state = await server.lab.get<StandbyState>("h1", "/fleet/stacks/shop/standby");
          return state.State === "ready" && state.Node === notesSpare &&
            state.Failover.Kind === "automatic";
        },
        PROMISED_MS,
        1_000,
      );
      await server.host(shopSpare).sh(`xfs_io -x -c shutdown ${DATA}; umount -l ${DATA}`);
      await untilRuns("shop", notesSpare, /^old\nold\nold\n$/);
      assert.equal((await server.lab.containers("shop_db")).length, 1);
    });

    await t.step("with the old version, when the machine dies during a safe update", async () => {
      const cwd = `${HOME}/notes`;
      const neverHealthy = `    healthcheck: { test: "false", start_period: 10m }\n    volumes:`;
      await h1.write(
        `${cwd}/compose.yaml`,
        fileOf("rows", "new").replace("    volumes:", neverHealthy),
      );
      const update = h1.try("fleet up --safe --yes", { cwd }).catch(() => {});
      await until(
        "the new version has written",
        async () => {
          const script = "docker exec $(docker ps -qf name=notes) cat /data/starts";
          return (await h1.try(script)).stdout.includes("new");
        },
        60_000,
        1_000,
      );
      // The leader must know that the trial runs, or the update's own stop would need a person.
      await until(
        "the status promises a failover",
        async () => {
          return /if h1 dies: runs on/.test(await server.host(notesSpare).sh("fleet status notes"));
        },
        30_000,
        1_000,
      );
      await h1.labHost.crash();
      await update;
      await untilRuns("notes", notesSpare, /^old\nold\n$/);
    });
  });
});
