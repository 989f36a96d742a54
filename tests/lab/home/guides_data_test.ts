/** The guides that follow one app with a database, from its first start to the loss of all machines. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { HOME, SHARE } from "../support/home_server/folders.ts";
import { type Events, GuideReader } from "../support/home_server/guide_reader.ts";
import { type HomeServer, withHomeServer } from "../support/home_server/home_server.ts";
import { miniflux } from "../support/home_server/stand_ins.ts";

const APP = "miniflux/miniflux:latest";
const cwd = `${HOME}/feeds`;

function eventsOf(server: HomeServer, reader: GuideReader): Events {
  const h1 = server.host("h1");
  const untilNode = (name: string, state: RegExp) =>
    until(
      `${name} is ${state}`,
      async () => {
        const lines = (await h1.sh("fleet node ls")).split("\n");
        return lines.some((line) => line.includes(` ${name} `) && state.test(line));
      },
      180_000,
      500,
    );
  const join = async (name: string, role: string) => {
    const token = (await h1.sh(`fleet join-token -q ${role}`)).trim();
    await server.host(name).sh(`fleet join --token ${token} ${h1.address}`);
    await untilNode(name, role === "manager" ? /Ready.*Reachable/ : /Ready/);
  };
  const hasCopy = async () => /^feeds_db .* h1 \(/m.test(await h1.sh("fleet volume ls"));
  return {
    "a good release": () => reader.publish(APP, miniflux("good")),
    "a broken release": () => reader.publish(APP, miniflux("broken")),
    // packages/machine_add has the way over SSH.
    "h2 has joined": () => join("h2", "worker"),
    "deleted rows": () =>
      h1.sh("fleet compose exec db psql -U miniflux -c 'delete from users'", { cwd }),
    "h2 is lost": async () => {
      await until("a copy of the restored data", hasCopy, 180_000, 1000);
      await server.host("h2").labHost.crash();
      await untilNode("h2", /Down/);
    },
    "a second manager is lost": async () => {
      await join("h3", "manager");
      await server.host("h3").labHost.crash();
      const lacksQuorum = async () => (await h1.try("fleet node update --label-add a=b h1")).code;
      await until("the quorum is lost", async () => await lacksQuorum() !== 0, 120_000, 500);
    },
    "all machines are lost": async () => {
      await h1.labHost.crash();
      const password = /no backup can be read: (\S+)/.exec(reader.said)?.[1];
      assert(password, "fleet volume repository has shown no password");
      await server.host("h4").write(`${HOME}/password.txt`, password);
    },
    "a file of fleet backup": () =>
      server.host("h4").sh(`umask 077; echo 'a long passphrase' >backup.pass
fleet backup --passphrase-file backup.pass cluster.backup`),
  };
}

Deno.test("the guides on a database, updates, machines and recovery work as written", (t) =>
  withHomeServer("guides-data", { hosts: 4 }, async (server) => {
    const nas = `${server.host("h1").labHost.layout.folder}/nas`;
    await Deno.mkdir(nas);
    for (const host of server.hosts) await host.sh(`mount --bind '${nas}' ${SHARE}`);
    await server.host("h1").sh("fleet init");
    const reader = await GuideReader.start(server);
    const events = eventsOf(server, reader);
    for (const page of ["database", "updates", "dashboard", "more-machines", "recovery"]) {
      if (!await t.step(page, () => reader.follow(page, events))) break;
    }
  }));
