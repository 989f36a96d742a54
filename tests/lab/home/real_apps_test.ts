/**
 * A real Traefik and a real MongoDB replica set on their way from Docker Compose and back. Traefik
 * takes any address that the engine shows, and MongoDB must find itself by its name while it starts.
 */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { needing } from "../../support/needs.ts";
import { until } from "../../support/until.ts";
import { condaPrograms } from "../support/conda_programs.ts";
import type { HomeHost } from "../support/home_server/home_host.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";

const cwd = `${PROJECTS}/shop`;
const STARTS = 20;
const REQUESTS = 16;
const READY_MS = 120_000;
const LOAD_SECONDS = 900;

/** Waits for the primary, writes a row, and prints the number of rows. */
const WRITE_ROW = `
import pymongo, sys, time
row, end = int(sys.argv[1]), time.time() + ${READY_MS / 1000}
client = pymongo.MongoClient("127.0.0.1", directConnection=True, timeoutMS=10000, w="majority")
while True:
    try:
        if row == 1 and "setName" not in client.admin.command("hello"):
            client.admin.command("replSetInitiate", {"_id": "rs", "members": [{"_id": 0, "host": "db"}]})
        client.shop.rows.replace_one({"_id": row}, {}, upsert=True)
        break
    except pymongo.errors.PyMongoError:
        if time.time() > end: raise
        time.sleep(0.25)
print(client.shop.rows.count_documents({}))`;

/** The programs are mounted, because an image of them would have 600 MB. */
function project(programs: string): object {
  const mounts = [programs, "/lib", "/lib64"].filter(existsSync).map((path) =>
    `${path}:${path}:ro`
  );
  const common = { image: "busybox:latest", init: true, environment: ["RELEASE"] };
  const deploy = { labels: { "fleet.volumes.shared": programs } };
  const real = { ...common, restart: "unless-stopped", deploy };
  const proxy = {
    ...real,
    command: `${programs}/bin/traefik --entrypoints.web.address=:80 ` +
      "--providers.docker.exposedbydefault=false --global.checknewversion=false",
    ports: ["80:80"],
    volumes: [...mounts, "/var/run/docker.sock:/var/run/docker.sock:ro"],
  };
  // By default, docker.sock leads to the agent.
  const direct = { ...proxy, ports: ["81:80"], labels: ["fleet.socket=engine"] };
  // Without `restart`, a single refused start would be final.
  const web = {
    ...common,
    command: `sh -ec '[ $$RELEASE != broken ]; echo hello >/index.html; exec httpd -f -h /'`,
    ports: ["8080:80"],
    labels: [
      "traefik.enable=true",
      "traefik.http.routers.shop.rule=Host(`shop.lan`)",
      "traefik.http.services.shop.loadbalancer.server.port=80",
    ],
  };
  const db = {
    ...real,
    command: `${programs}/bin/mongod --replSet rs --bind_ip localhost,db --nounixsocket ` +
      "--dbpath /db --oplogSize 50 --wiredTigerCacheSizeGB 0.25 " +
      "--setParameter shutdownTimeoutMillisForSignaledShutdown=0",
    ports: ["27017:27017"],
    volumes: [...mounts, "db:/db"],
  };
  return { services: { proxy, direct, web, db }, volumes: { db: {} } };
}

async function addressesOn(host: HomeHost): Promise<string[]> {
  const format = "{{range .IPAM.Config}}{{.Subnet}} {{.Gateway}}{{end}}";
  return (await host.sh(`docker network inspect -f '${format}' shop_default`)).trim().split(" ");
}

/** Traefik chooses a container's address anew at each event of the engine. */
async function assertProxies(host: HomeHost, port: number): Promise<void> {
  const visit = `curl -sSfm 10 --noproxy '*' -H 'Host: shop.lan' http://${host.address}:${port}/`;
  await until(
    "Traefik has its route",
    async () => (await host.try(visit)).code === 0,
    READY_MS,
    500,
  );
  const event = "docker run --rm --network none busybox:latest true";
  const script = `for i in $(seq ${REQUESTS}); do [ $((i % 4)) != 1 ] || ${event}; ${visit}; done`;
  assert.equal(await host.sh(script), "hello\n".repeat(REQUESTS));
  const web = "$(docker ps -qf label=traefik.enable=true)";
  assert.equal(
    await host.sh(`docker inspect -f '{{len .NetworkSettings.Networks}}' ${web}`),
    "1\n",
  );
}

needing("micromamba").test("Traefik and MongoDB work from the takeover to the eject", async (t) => {
  const programs = await condaPrograms(["traefik", "mongodb", "pymongo"]);
  await withHomeServer("real-apps", { hosts: 2 }, async (server) => {
    const [h1, h2] = [server.host("h1"), server.host("h2")];
    const sh = (script: string): Promise<string> =>
      h1.sh(`exec 2>&1 </dev/null; ${script}`, { cwd });
    const step = async (name: string, body: () => Promise<void>): Promise<void> =>
      assert(await t.step(name, body), "the other steps need this one");
    let rows = 0;
    const assertWrites = async (host: HomeHost): Promise<void> => {
      const count = await host.must([`${programs}/bin/python`, "-c", WRITE_ROW, String(++rows)]);
      assert.equal(Number(count), rows);
    };
    const assertWorks = async (host: HomeHost): Promise<void> => {
      await assertWrites(host);
      for (const port of [80, 81]) await assertProxies(host, port);
      if (host === h1) assert.deepEqual(await addressesOn(h1), underCompose);
    };
    await server.form({ managers: 2 });
    await h1.writeProject(cwd, project(programs));
    // The project does not get the first free subnet, so it cannot get its own back by chance.
    await sh(`echo RELEASE=first >.env; docker network create earlier
      docker compose up -d; docker network rm earlier`);
    const underCompose = await addressesOn(h1);
    const subnet = underCompose[0]!;
    await assertWorks(h1);

    await step("a takeover that is undone", async () => {
      assert.match(await sh("! RELEASE=broken fleet up --yes"), /takeover is undone/);
      await assertWorks(h1);
    });

    await step("a takeover", async () => {
      assert.match(await sh("fleet up --dry-run"), new RegExp(`keeps the subnet ${subnet}`));
      await sh("fleet up --yes");
      await assertWorks(h1);
    });

    await step("down and up", async () => {
      await sh("fleet down; fleet up");
      await assertWorks(h1);
    });

    await step("a restore while the stack is down", async () => {
      await sh(`fleet volume repository ${h1.labHost.layout.folder}/backups
        fleet stack backup shop
        fleet down; fleet stack restore --yes shop`);
      await assertWorks(h1);
    });

    await step("a safe update, and one that is undone", async () => {
      await sh("echo RELEASE=second >.env; fleet up --safe");
      await assertWorks(h1);
      assert.match(await sh("! RELEASE=broken fleet up --safe"), /checkpoint/);
      await assertWorks(h1);
    });

    await step(
      `MongoDB takes writes after each of ${STARTS} starts on a busy machine`,
      async () => {
        const busy = `timeout ${LOAD_SECONDS} yes >/dev/null 2>&1 & printf '%s ' $!`;
        const pids = await sh(`${busy}; ${busy}`);
        try {
          for (let start = 0; start < STARTS; start++) {
            await sh(start % 2 ? "fleet compose restart db" : "fleet up -d --force-recreate db");
            await assertWrites(h1);
          }
        } finally {
          await h1.try(`kill ${pids}`);
        }
      },
    );

    await step("a move", async () => {
      await sh("fleet stack move shop h2");
      await assertWorks(h2);
      assert.equal((await addressesOn(h2))[0], subnet);
    });

    await step("an eject", async () => {
      const said = await sh("fleet eject --yes");
      assert.equal(said.match(/^Moved /gm)?.length, 1, said);
      await assertWorks(h1);
    });

    await step("a move to a node whose engine uses the subnet", async () => {
      await sh("fleet up --yes");
      await h2.sh(`docker network create --subnet ${subnet} own`);
      const warns = async (): Promise<boolean> =>
        (await sh("fleet stack move --dry-run shop h2")).includes(
          `cannot keep the subnet ${subnet}`,
        );
      await until("the plan knows the network of h2", warns, READY_MS, 2_000);
      await assertWorks(h1);
      await sh("fleet stack move shop h2");
      await assertWorks(h2);
      assert.doesNotMatch(await sh("fleet stack ps shop"), /Rejected/);
      assert.match((await h1.try("fleet doctor")).stdout, /another subnet/);
    });
  });
});
