/** The guides that follow one app with a database, from its first start to the loss of all machines. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { powerOn } from "../support/home_server/events.ts";
import { HOME, SHARE } from "../support/home_server/folders.ts";
import { type Events, GuideReader } from "../support/home_server/guide_reader.ts";
import type { HomeHost } from "../support/home_server/home_host.ts";
import { type HomeServer, withHomeServer } from "../support/home_server/home_server.ts";
import { miniflux } from "../support/home_server/stand_ins.ts";

const APP = "miniflux/miniflux:latest";
const cwd = `${HOME}/feeds`;

/** All hosts have one folder of h1's as their NAS. */
function mountNas(server: HomeServer, host: HomeHost): Promise<void> {
  const nas = `${server.host("h1").labHost.layout.folder}/nas`;
  return host.atEveryStart("disks", `mkdir -p '${nas}'; mount --bind '${nas}' ${SHARE}`);
}

/** Waits until the database runs, and has the row that the app made at its first start. */
async function untilRows(manager: HomeHost): Promise<void> {
  const query = "fleet compose -p feeds exec db psql -U miniflux -tAc 'select * from users'";
  const hasRows = async () => (await manager.try(query)).stdout === "admin\n";
  await until("the database has its rows", hasRows, 300_000, 2000);
}

/** Makes a machine that was lost one that is in no cluster. */
async function reinstall(host: HomeHost): Promise<void> {
  await powerOn(host);
  await host.sh("fleet leave --force");
}

function eventsOf(server: HomeServer, reader: GuideReader): Events {
  const [h1, h2, h4] = [server.host("h1"), server.host("h2"), server.host("h4")];
  const untilNode = (name: string, state: RegExp, manager = h1) =>
    until(
      `${name} is ${state}`,
      async () => {
        const lines = (await manager.sh("fleet node ls")).split("\n");
        return lines.some((line) => line.includes(` ${name} `) && state.test(line));
      },
      180_000,
      500,
    );
  const join = async (name: string, role: string, manager = h1) => {
    const token = (await manager.sh(`fleet join-token -q ${role}`)).trim();
    await server.host(name).sh(`fleet join --token ${token} ${manager.address}`);
    await untilNode(name, role === "manager" ? /Ready.*Reachable/ : /Ready/, manager);
  };
  const untilStatus = (line: RegExp) =>
    until(`the status has ${line}`, async () => line.test(await h1.sh("fleet status")), 300_000);
  const hasCopy = async () => /^feeds_db .* h1 \(/m.test(await h1.sh("fleet volume ls"));
  return {
    "a good release": () => reader.publish(APP, miniflux("good")),
    "a broken release": () => reader.publish(APP, miniflux("broken")),
    // packages/machine_add has the way over SSH.
    "h2 has joined": () => join("h2", "worker"),
    "the standby is ready": () => untilStatus(/until you type/),
    "h3 has joined": () => join("h3", "worker"),
    "the failover is automatic": () => untilStatus(/if h2 dies: runs on/),
    "h2 has rebooted": async () => {
      await h2.labHost.shutDown();
      await powerOn(h2);
      await untilNode("h2", /Ready.*(Reachable|Leader)/);
    },
    "the app is at home": () => untilStatus(/running +h2 \(home\)/),
    "h4 has joined": () => join("h4", "worker"),
    "deleted rows": () =>
      h1.sh("fleet compose exec db psql -U miniflux -c 'delete from users'", { cwd }),
    "a lost volume": async () => {
      // A copy would replace the volume by itself.
      await h1.sh("fleet stack standby --off feeds");
      await until("the copy is gone", async () => !await hasCopy(), 180_000, 1000);
      await h1.sh("fleet down", { cwd });
      await h2.sh("docker volume rm feeds_db");
    },
    "h2 is lost": async () => {
      await untilRows(h1);
      await h1.sh("fleet stack standby feeds");
      await h2.labHost.crash();
      await untilNode("h2", /Down/);
      // A short wait is only a warning.
      const waits = async () =>
        /error +feeds_db: waits for volume/.test((await h1.try("fleet doctor --quiet")).stdout);
      await until("the database waits for its data", waits, 180_000, 2_000);
    },
    "PostgreSQL 18 is out": () => reader.publish("postgres:18"),
    "the app runs": () => untilRows(h1),
    "a second manager is lost": async () => {
      await join("h3", "manager");
      await server.host("h3").labHost.crash();
      const lacksQuorum = async () => (await h1.try("fleet node update --label-add a=b h1")).code;
      await until("the quorum is lost", async () => await lacksQuorum() !== 0, 120_000, 500);
    },
    "all machines are lost": async () => {
      const password = /no backup can be read: (\S+)/.exec(reader.said)?.[1];
      assert(password, "fleet volume repository has shown no password");
      await h4.write(`${HOME}/password.txt`, password);
      await h1.write(`${cwd}/password.txt`, password);
      await untilNode("h1", /Ready/);
      // A backup ends by saving the cluster's state.
      await h1.sh("fleet stack backup feeds");
      await h1.labHost.crash();
    },
    "the app runs on the new machine": () => untilRows(h4),
    "the only manager is lost": async () => {
      await h4.sh("fleet up --yes", { cwd });
      await untilRows(h4);
      await Promise.all([h1, h2].map(reinstall));
      await join("h2", "worker", h4);
      await h4.sh("fleet stack move feeds h2");
      await untilRows(h4);
      await h4.sh("fleet stack backup feeds");
      await h4.labHost.crash();
    },
    "a file of fleet backup": async () => {
      await untilNode("h2", /Ready/);
      await untilRows(h1);
      await h1.sh(
        `umask 077; echo 'a long passphrase' >backup.pass
fleet backup --passphrase-file backup.pass cluster.backup`,
        { cwd },
      );
    },
  };
}

/** The guide on recovery begins with the manager h1, and the app on its only worker, h2. */
async function backToTwoMachines(server: HomeServer): Promise<void> {
  const h1 = server.host("h1");
  await h1.sh("fleet node update --availability active h2; fleet stack move feeds h2");
  for (const name of ["h2", "h3", "h4"]) await h1.sh(`fleet node demote ${name}`);
  for (const name of ["h3", "h4"]) {
    await until(`${name} has left`, async () => {
      await server.host(name).sh("fleet leave --yes");
      return true;
    });
    await h1.sh(`fleet node rm --force --yes ${name}`);
  }
  // That guide takes h4 for a new machine, which has neither the project nor its image.
  await server.host("h4").sh(`rm -r feeds
docker images --format '{{.Repository}} {{.ID}}' | sed -n 's/.*miniflux //p' | sort -u | xargs -r docker rmi -f`);
}

Deno.test("the guides on a database, updates, machines and recovery work as written", (t) =>
  withHomeServer("guides-data", { hosts: 4 }, async (server) => {
    for (const host of server.hosts) await mountNas(server, host);
    await server.host("h1").sh("fleet init");
    const reader = await GuideReader.start(server);
    const events = eventsOf(server, reader);
    for (const page of ["database", "updates", "dashboard", "more-machines", "patch-day"]) {
      if (!await t.step(page, () => reader.follow(page, events))) return;
    }
    await backToTwoMachines(server);
    await t.step("recovery", () => reader.follow("recovery", events));
  }));
