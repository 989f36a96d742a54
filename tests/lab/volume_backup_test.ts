/**
 * Tests the commands in docs/backups.md: backing up a database while it is under load, and
 * restoring a whole cluster on a new machine.
 */
import assert from "node:assert/strict";
import { withFleetLab } from "../support/fleet_lab.ts";
import type { FleetLab } from "../support/fleet_lab.ts";
import { until } from "../support/until.ts";
import { loadPostgresImage, POSTGRES_IMAGE } from "./support/postgres_image.ts";

const START =
  "if [ -e /data/db ]; then exec /pg/postgres -D /data/db -c unix_socket_directories=/tmp; " +
  "else exec /bin/serve-database; fi";
/**
 * Counts pgbench's transactions, and checks that each is complete. A transaction adds the same
 * amount to an account and to a branch, and records the amount in the history. So the accounts, the
 * branches and the history must all add up to the same sum.
 */
const HISTORY = "SELECT count(*), " +
  "(SELECT sum(abalance) FROM pgbench_accounts) = sum(delta) AND " +
  "(SELECT sum(bbalance) FROM pgbench_branches) = sum(delta) FROM pgbench_history";

/** Runs a command on a host as a user would type it, and returns its output. */
async function typed(lab: FleetLab, host: string, line: string): Promise<string> {
  const { code, stdout, stderr } = await lab.host(host).exec(["sh", "-c", line], {
    timeoutMs: 120_000,
  });
  assert.equal(code, 0, `${line}\n${stdout}${stderr}`);
  return stdout + stderr;
}

/**
 * Runs a command in the service's running task and returns its output, even if the command fails.
 * Returns an empty string if no task is running.
 */
async function inTask(lab: FleetLab, service: string, command: string): Promise<string> {
  const [container] = await lab.containers(service);
  if (!container) return "";
  const exec = ["exec", container.id, "sh", "-c", command];
  return (await lab.host(container.host).docker(exec, { timeoutMs: 60_000 })).stdout.trim();
}

const asked = (lab: FleetLab, sql: string) =>
  inTask(lab, "db", `/pg/psql -h /tmp -U postgres -qtAc "${sql}"`);

/** The number of transactions in the database; 0 until the database answers. */
async function transactions(lab: FleetLab): Promise<number> {
  const [count = "", isBalanced] = (await asked(lab, HISTORY)).split("|");
  if (Number(count) > 0) assert.equal(isBalanced, "t", "some transactions are there in part");
  return Number(count);
}

Deno.test("volumes are backed up on a schedule, and restored on the same or new machines", async (t) => {
  const nas = await Deno.makeTempDir({ prefix: "nas-" });
  await Deno.writeTextFile(`${nas}/restic.pass`, "a long password\n");
  await Deno.writeTextFile(`${nas}/backup.pass`, "a long passphrase\n");
  await withFleetLab("volume-backup", 3, async (lab) => {
    const [h1, h2, h3] = ["h1", "h2", "h3"] as const;
    await typed(lab, h1, `fleet init --advertise-addr ${lab.host(h1).address}`);
    const token = (await lab.fleet(h1, "join-token", "-q", "worker")).trim();
    await lab.fleet(h2, "join", "--token", token, `${lab.host(h1).address}:2377`);
    await loadPostgresImage(lab.lab.hosts);
    const create = ["service", "create", "-q", "-d", "--no-resolve-image"];
    const mount = (name: string) => ["--mount", `type=volume,source=${name},target=/data`];
    await lab.fleet(
      h1,
      ...[...create, "--name", "db", "--constraint", "node.role==worker", ...mount("db_data")],
      ...["--label", "io.fleet.backup.before=echo dump >/data/before"],
      ...["--container-label", "docker-volume-backup.archive-post=sh -c 'echo over >/data/after'"],
      ...["--user", "999", POSTGRES_IMAGE, "sh", "-c", START],
    );
    await lab.fleet(
      h1,
      ...[...create, "--name", "wiki", "--constraint", "node.role==manager", ...mount("wiki")],
      ...["--label", "io.fleet.backup.stop=true", "--stop-grace-period", "1s"],
      ...["busybox:latest", "sleep", "100000"],
    );
    await lab.converged("wiki", 1);
    await inTask(lab, "wiki", "echo pages >/data/word");
    await until("the database answers", async () => await asked(lab, "SELECT 1") === "1");
    await inTask(lab, "db", "/pg/pgbench -h /tmp -U postgres -q -i -s 5 postgres");
    let saved = 0;

    await t.step("a database is backed up under load", async () => {
      const said = await typed(
        lab,
        h1,
        `fleet volume repository --password-file ${nas}/restic.pass ${nas}/volumes`,
      );
      assert.match(said, /^Created the repository\n$/);
      const load = inTask(lab, "db", "/pg/pgbench -h /tmp -U postgres -c 2 -T 10 postgres");
      await until("the load runs", async () => (saved = await transactions(lab)) > 100);
      const done = await typed(lab, h1, "fleet volume backup db_data");
      console.log(done.trim());
      assert.match(done, /Backed up db_data as \w{8}: [^]* pause of \d\.\d s/);
      assert.equal(await inTask(lab, "db", "cat /data/before /data/after"), "dump\nover");
      assert.match(await load, /number of failed transactions: 0|actually processed: \d+/);
    });

    await t.step("backups have a schedule, are listed, and can be read back", async () => {
      await typed(
        lab,
        h1,
        "fleet volume update --backup '0 3 * * *' --time-zone Europe/Berlin --keep-daily 7 --keep-weekly 5 db_data",
      );
      const listed = await typed(lab, h1, "fleet volume snapshots db_data");
      assert.equal(listed.trim().split("\n").length, 2, listed);
      assert.match(await typed(lab, h1, "fleet volume check db_data"), /is whole: read/);
    });

    await t.step("a service can be stopped for its backup", async () => {
      const [before] = await lab.containers("wiki");
      await typed(lab, h1, "fleet volume backup wiki");
      const [after] = await lab.containers("wiki");
      assert.notEqual(after?.id, before?.id);
      assert.equal(await inTask(lab, "wiki", "cat /data/word"), "pages");
    });

    await t.step("a restore brings lost data back, and sets the other data aside", async () => {
      await asked(lab, "DROP TABLE pgbench_history");
      const said = await typed(lab, h1, "fleet volume restore --yes db_data");
      assert.match(said, /Restored db_data: /);
      await until("all transactions are back", async () => await transactions(lab) >= saved);
      assert.match(await lab.fleet(h1, "volume", "ls"), /db_data@\S+ +h2 .*set aside/);
    });

    await t.step("a whole cluster comes back on new machines, with its data", async () => {
      await typed(
        lab,
        h1,
        `fleet backup --force --passphrase-file ${nas}/backup.pass ${nas}/cluster.backup`,
      );
      await lab.host(h1).crash();
      await lab.host(h2).crash();
      await typed(
        lab,
        h3,
        `fleet restore --yes --passphrase-file ${nas}/backup.pass ${nas}/cluster.backup`,
      );
      await typed(lab, h3, "fleet node rm --force h2");
      assert.match(await typed(lab, h3, "fleet join-token worker"), /fleet join --token/);
      await lab.fleet(h3, "service", "update", "-d", "--constraint-rm", "node.role==worker", "db");
      await until("an empty database runs", async () => await asked(lab, "SELECT 1") === "1");
      assert.equal(await transactions(lab), 0);
      const said = await typed(lab, h3, "fleet volume restore --all --yes");
      assert.match(said, /Restored db_data: [^]*Restored wiki: /);
      await until("all transactions are back", async () => await transactions(lab) >= saved);
      await until(
        "the other service has its data",
        async () => await inTask(lab, "wiki", "cat /data/word") === "pages",
      );
    });
  });
  await Deno.remove(nas, { recursive: true });
});
