/**
 * Tests planned stops with PostgreSQL on three managers. A client outside the
 * cluster logs each write that the database has confirmed.
 */
import assert from "node:assert/strict";
import type { Volume } from "@/src/model/data/volume.ts";
import { until } from "../../support/until.ts";
import { withHomeServer } from "../support/home_server/home_server.ts";
import { loadPostgresImage, POSTGRES_IMAGE } from "../support/postgres_image.ts";

const HOSTS = ["h1", "h2", "h3"];
const FOLDER = "/srv/shop";
const START = "[ -d /data/db ] || exec serve-database; " +
  "exec /pg/postgres -D /data/db -c listen_addresses='*' -c unix_socket_directories=/tmp";
const COMPOSE = `services:
  db:
    image: ${POSTGRES_IMAGE}
    user: postgres
    restart: unless-stopped
    stop_signal: SIGINT
    command: [sh, -c, "${START}"]
    ports: ["5432:5432"]
    volumes: ["data:/data"]
  web:
    image: busybox:latest
    init: true
    restart: unless-stopped
    command: httpd -f
    depends_on: [db]
volumes: { data: {} }
`;
const PSQL = ["/pg/psql", "-qtA", "-U", "postgres", "-h"];
const INSERT = "INSERT INTO rows DEFAULT VALUES RETURNING id";

Deno.test("planned stops lose no write", async (t) => {
  await withHomeServer("shutdown", { hosts: 3 }, async (server) => {
    const { lab } = server;
    await Promise.all([
      lab.form({ managers: 3 }),
      loadPostgresImage(HOSTS.map((name) => lab.host(name))),
    ]);
    const containerOn = async (host: string, service = "db") =>
      (await lab.host(host).docker(["ps", "-q", "-f", `name=shop.${service}`])).stdout.trim();
    const sql = async (host: string, query: string) => {
      const args = ["exec", await containerOn(host), ...PSQL, "/tmp", "-c", query];
      const { code, stdout, stderr } = await lab.host(host).docker(args);
      if (code !== 0) throw new Error(stderr);
      return stdout.trim();
    };
    const untilServed = (host: string) =>
      until(`db answers on ${host}`, async () => await sql(host, "SELECT 1") === "1", 150_000);
    const copyOf = async (host: string) =>
      (await lab.get<Volume>(host, "/fleet/volumes/shop_data")).Copies![0]!;
    const nameOf = async (host: string, id: string) =>
      (await lab.fleet(host, "node", "inspect", "-f", "{{.Description.Hostname}}", id)).trim();

    await server.host("h1").write(`${FOLDER}/compose.yaml`, COMPOSE);
    await server.host("h1").sh("fleet up -q", { cwd: FOLDER });
    await untilServed("h1");
    await sql("h1", "CREATE TABLE rows (id serial)");
    await lab.fleet("h1", "stack", "standby", "shop");
    const other = await nameOf("h1", (await copyOf("h1")).NodeID);

    await t.step("a cancelled shutdown runs the same containers again", async () => {
      const before = [await containerOn("h1"), await containerOn("h1", "web")];
      await server.host("h1").sh("mkdir /run/openrc; echo shutdown >/run/openrc/softlevel");
      await lab.host("h1").stop("agent");
      assert.equal(await containerOn("h1"), "");
      await server.host("h1").sh("rm -r /run/openrc");
      await lab.host("h1").startAgent();
      await untilServed("h1");
      await until("web runs", async () => await containerOn("h1", "web") !== "");
      assert.deepEqual([await containerOn("h1"), await containerOn("h1", "web")], before);
    });

    await t.step("a machine that stays off has lost no confirmed write", async () => {
      const loop = `while :; do ${PSQL.join(" ")} ${lab.host("h1").address} -c '${INSERT}'; done`;
      const client = lab.host(other);
      const run = ["run", "-d", "--name", "client", "--network", "host", POSTGRES_IMAGE];
      await client.docker([...run, "sh", "-c", loop]);
      const confirmed = async () =>
        (await client.docker(["logs", "client"])).stdout.split("\n").filter(Boolean);
      await until("rows are confirmed", async () => (await confirmed()).length >= 20);
      const beganMs = Date.now();
      await lab.host("h1").shutDown();
      console.log(`the shutdown took ${Date.now() - beganMs} ms`);
      const ids = await confirmed();
      await client.docker(["rm", "-f", "client"]);
      await untilServed(other);
      const stored = (await sql(other, "SELECT id FROM rows")).split("\n");
      assert.deepEqual(ids.filter((id) => !stored.includes(id)), []);
      const notes = ["service", "ps", "--no-trunc", "shop_db", "--format", "{{.Error}}"];
      await until(
        "it says so",
        async () => /no write was lost/.test(await lab.fleet(other, ...notes)),
      );
    });
  });
});
