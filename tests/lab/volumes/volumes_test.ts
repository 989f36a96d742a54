/**
 * Tests persistent volumes with a database. The database is moved to another node while under load,
 * waits for its node to return, and starts from a copy of its volume.
 */
import assert from "node:assert/strict";
import type { Volume } from "@/src/model/data/volume.ts";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { inContainer } from "../support/in_container.ts";
import { until } from "../../support/until.ts";
import { loadPostgresImage, POSTGRES_IMAGE } from "../support/postgres_image.ts";

const START = "if [ -e /data/db ]; then " +
  "exec /pg/postgres -D /data/db -c listen_addresses='*' -c unix_socket_directories=/tmp; " +
  "else exec /bin/serve-database; fi";
/**
 * Counts pgbench's transactions, and checks that each is complete. A transaction adds the same
 * amount to an account and to a branch, and records the amount in the history. So the accounts, the
 * branches and the history must all add up to the same sum.
 */
const BALANCES = "SELECT (SELECT count(*) FROM pgbench_history), " +
  "(SELECT sum(abalance) FROM pgbench_accounts) = (SELECT sum(delta) FROM pgbench_history) AND " +
  "(SELECT sum(bbalance) FROM pgbench_branches) = (SELECT sum(delta) FROM pgbench_history)";

const BACKUP = "--passphrase-file /run/pass /run/cluster.backup";

const volumesOf = async (lab: FleetLab) =>
  (await lab.get<{ Volumes: ListedVolume[] }>("h1", "/fleet/volumes")).Volumes;

/**
 * Runs a command in the container of the service `db`, and returns its output.
 * @throws Error if the service has no container or the command fails
 */
async function inDatabase(lab: FleetLab, command: string): Promise<string> {
  const [container] = await lab.containers("db");
  if (!container) throw new Error("the database has no container");
  const { code, stdout, stderr } = await inContainer(lab, container, command);
  if (code !== 0) throw new Error(stderr);
  return stdout.trim();
}

const asked = (lab: FleetLab, sql: string) =>
  inDatabase(lab, `/pg/psql -h /tmp -U postgres -qtAc "${sql}"`);

const runsOn = async (lab: FleetLab, host: string) => {
  const hosts = (await lab.containers("db")).map((container) => container.host);
  return hosts.length === 1 && hosts[0] === host;
};

const reason = async (lab: FleetLab) =>
  await lab.fleet("h1", "service", "ps", "--no-trunc", "db", "--format", "{{.Error}}");

Deno.test("volumes keep their data when they move or a node is lost", async (t) => {
  await withFleetLab("volumes", 3, async (lab) => {
    await lab.form({ managers: 1 });
    await loadPostgresImage(lab.lab.hosts);
    /** Runs a command on h1 as a user would type it, and returns its output. */
    const typed = async (line: string) => {
      const { code, stdout, stderr } = await lab.host("h1").exec(["sh", "-c", line], {
        timeoutMs: 120_000,
      });
      assert.equal(code, 0, stderr);
      return stdout;
    };
    await lab.fleet("h1", "network", "create", "-d", "overlay", "--attachable", "back");
    await lab.fleet("h1", "policy", "set", "--volumes", "stay");
    await lab.fleet(
      "h1",
      ...["service", "create", "-q", "-d", "--no-resolve-image", "--name", "db", "--user", "999"],
      ...["--stop-signal", "SIGINT"],
      ...["--network", "back", "--mount", "type=volume,source=db_data,target=/data"],
      ...["--constraint", "node.hostname!=h1", POSTGRES_IMAGE, "sh", "-c", START],
    );
    await until("the database answers", async () => await asked(lab, "SELECT 1") === "1");
    const [home, other] = await runsOn(lab, "h2") ? ["h2", "h3"] : ["h3", "h2"] as const;
    await inDatabase(lab, "/pg/pgbench -h /tmp -U postgres -q -i -s 5 postgres");

    await t.step("the cluster shows where the data is, and its size", async () => {
      await until("the volume is known", async () => {
        const row = (await volumesOf(lab)).find(({ Name }) => Name === "db_data");
        return row?.Node === home && row.Tasks[0] === "db.1" && (row.Bytes ?? 0) > 50e6;
      });
      assert.match(await typed("fleet volume ls"), /db_data +h[23] +\d+/);
    });

    await t.step("a database moves under load with every committed row", async () => {
      const load = lab.tryDocker("h1", [
        ...["run", "--rm", "--network", "back", POSTGRES_IMAGE, "/pg/pgbench"],
        ...["-c", "2", "-T", "40", "host=db user=postgres dbname=postgres tcp_user_timeout=5000"],
      ]);
      await until(
        "the load runs",
        async () => Number((await asked(lab, BALANCES)).split("|")[0]) > 200,
      );
      const said = await typed(`fleet volume move db_data ${other}`);
      console.log(said.trim());
      assert.match(said, /Moved db_data to h[23]: sent .* were the last changes/);
      const { stdout, stderr } = await load;
      const done = Number(/actually processed: (\d+)/.exec(stdout)?.[1]);
      assert(done > 200, `${stdout}\n${stderr}`);
      await until("the database answers again", async () => await asked(lab, "SELECT 1") === "1");
      assert(await runsOn(lab, other));
      const [rows, isBalanced] = (await asked(lab, BALANCES)).split("|");
      assert(Number(rows) >= done, `${rows} rows of ${done} transactions`);
      assert.equal(isBalanced, "t");
      const rest = (await volumesOf(lab)).filter(({ Name }) => Name === "db_data");
      assert.deepEqual(rest.filter(({ Tasks }) => Tasks.length > 0).map(({ Node }) => Node), [
        other,
      ]);
    });

    await t.step(
      "files of all kinds arrive as they were, also if the leader is killed",
      async () => {
        const make = `set -e
        cd "$1"; printf x >plain; ln plain linked; ln -s nowhere symbolic; mkfifo pipe
        truncate -s 100M holes; printf end >>holes; head -c 300000000 /dev/urandom >noise
        printf y >"$(printf 'bytes\\377\\001 \\nline')"
        chown 1234:5678 plain; chmod 4711 plain; mkdir -m 700 deep; touch -d @1 deep
        setfattr -n user.note -v hello plain 2>/dev/null || true`;
        const list =
          `cd "$1"; find . -not -type p -printf '%p %y %m %U %G %n %s %T@ %l\\n' | sort; find . -type p -printf '%p %m %U %G\\n'; du -s --apparent-size .`;
        const folder = async (host: string) => {
          const made = await lab.host(host).docker(["volume", "create", "files"]);
          assert.equal(made.code, 0, made.stderr);
          const { stdout } = await lab.host(host).docker(
            ["volume", "inspect", "-f", "{{.Mountpoint}}", "files"],
          );
          return stdout.trim();
        };
        const from = await folder("h1");
        await must(["sh", "-c", make, "sh", from]);
        const before = await must(["sh", "-c", list, "sh", from]);
        await lab.fleet("h1", "volume", "move", "-d", "files", "h2");
        await until(
          "some of it is there",
          async () =>
            JSON.stringify(await lab.get("h1", "/fleet/volumes/files")).includes('"Bytes"'),
        );
        await lab.host("h1").stop("agent", "SIGKILL");
        await lab.host("h1").startAgent();
        await until("the volume is moved", async () => {
          const { LastMove } = await lab.get<Volume>("h1", "/fleet/volumes/files");
          assert.equal(LastMove?.Problem, undefined);
          return LastMove !== undefined;
        });
        const to = await folder("h2");
        assert.equal(await must(["sh", "-c", list, "sh", to]), before);
        const blocks = (await Deno.stat(`${to}/holes`)).blocks ?? 0;
        assert(blocks < 100, `${blocks} blocks: the hole was filled`);
      },
    );

    await t.step("a folder and a volume are copied at one moment, and move together", async () => {
      // The hosts of a lab share their files, so each gets a file system of its own.
      const disk = await Deno.makeTempDir({ dir: "/var/tmp", prefix: "lab-disk-" });
      const folder = `${disk}/rows`;
      const on = async (host: string, line: string) =>
        (await lab.host(host).exec(["sh", "-c", line])).stdout.trim();
      for (const { name } of lab.lab.hosts) await on(name, `mount -t tmpfs none ${disk}`);
      await on("h1", `mkdir ${folder}`);
      await lab.fleet(
        "h1",
        ...["service", "create", "-q", "--no-resolve-image", "--name", "pair"],
        ...["--stop-signal", "SIGKILL", "--constraint", "node.hostname==h1"],
        ...["--mount", `type=bind,source=${folder},target=/a`, "--mount", "source=log,target=/b"],
        ...["busybox", "sh", "-c", "while :; do echo >>/a/n; echo >>/b/n; usleep 20000; done"],
      );
      assert.match(await typed(`fleet volume update --copies 2 ${folder} 2>&1`), /with volume log/);
      await until("both have a copy", async () => {
        const rows = (await volumesOf(lab)).filter(({ Name }) => [folder, "log"].includes(Name));
        return rows.filter(({ Copies, Bytes }) => Copies.length > 0 && Bytes).length === 2;
      });
      const { Copies: [copy] } = (await volumesOf(lab)).find(({ Name }) => Name === folder)!;
      const root = (await lab.host(copy!.Node).docker(["info", "-f", "{{.DockerRootDir}}"])).stdout;
      const sizes = await on(
        copy!.Node,
        `stat -c %s ${root.trim()}/fleet-volumes/copies/*/current/n`,
      );
      const [a, b] = sizes.split("\n").map(Number);
      assert(Math.abs(a! - b!) <= 1, sizes);
      await typed("fleet service update -d --constraint-rm node.hostname==h1 pair");
      const said = await typed(`fleet volume move ${folder} ${home} 2>&1`);
      assert.match(said, /together with volume log[^]*h1 keeps the old data aside for 7 days/);
      assert(Number(await on(home, `stat -c %s ${folder}/n`)) >= a!);
      await until(
        "the old data is set aside",
        async () => /\nlog@.* h1 .* by a move, until/.test(await typed("fleet volume ls")),
      );
      assert.match(
        await typed(`fleet volume prune -y ${folder}`),
        /^Deleted \S+rows@\S+ on h1 .*\n$/,
      );
      await typed(`fleet service rm pair; fleet volume update --copies 1 ${folder}`);
      await Deno.remove(disk);
    });

    await t.step("no task starts beside a second writer, or on an emptied database", async () => {
      const says = (text: string) =>
        until(`the task says "${text}"`, async () => {
          const tasks = await lab.tasks("note");
          return tasks.some(({ Status }) => Status.Err?.includes(text));
        });
      await lab.fleet(
        "h1",
        ...["service", "create", "-q", "--no-resolve-image", "--name", "note", "--mode", "global"],
        ...[
          "--stop-signal",
          "SIGKILL",
          "--constraint",
          "node.hostname==h1",
          "--restart-delay",
          "0s",
        ],
        ...["--mount", "source=notes,target=/d", "busybox", "sh", "-c", "echo >>/d/n; sleep 999"],
      );
      const h1 = lab.host("h1");
      const copy = ["-v", "notes:/d", "busybox", "sh", "-c", "echo >>/d/n; sleep 999"];
      await h1.docker(["run", "-d", "--name", "guest", ...copy]);
      await until(
        "doctor names the writer",
        async () =>
          JSON.stringify(await lab.get("h1", "/fleet/problems"))
            .includes("container guest writes to volume notes"),
      );
      await typed("fleet service update -d --force note");
      await says("waits, because container guest writes to volume notes");
      assert.deepEqual(await lab.containers("note"), []);
      const path = (await h1.docker(["volume", "inspect", "-f", "{{.Mountpoint}}", "notes"])).stdout
        .trim();
      await typed(
        `mv ${path} ${path}.old; mkdir ${path}; echo other >${path}/n; : >${path}/PG_VERSION`,
      );
      await h1.docker(["rm", "-f", "guest"]);
      await until("it writes", async () => await typed(`cat ${path}/n`) === "other\n\n");
      await lab.converged("note", 1);
      await typed(`rm ${path}/*; fleet service update -d --force note`);
      await says("where it is missing since");
      assert.equal(await typed(`ls ${path}; fleet service rm note >/dev/null`), "");
    });

    await t.step("a task waits for its data, and shows this reason", async () => {
      await lab.host(other).crash();
      await until("the task waits", async () => (await reason(lab)).includes("waits for volume"));
      assert.match(
        await reason(lab),
        new RegExp(
          `waits for volume db_data on ${other}, which is down since \\d\\d:\\d\\d UTC; ` +
            "start empty: fleet volume reset db_data",
        ),
      );
      await lab.host(other).boot();
      await lab.host(other).startEngine();
      await lab.host(other).startAgent();
      await until("the database is back", async () => await asked(lab, "SELECT 1") === "1");
      assert(await runsOn(lab, other));
    });

    await t.step(
      "when the node is lost for good, the copy takes over, and its age is shown",
      async () => {
        await typed("fleet volume update --copies 2 --every 5m db_data");
        await until(
          "there is a copy",
          async () =>
            (await volumesOf(lab)).some(({ Name, Copies }) =>
              Name === "db_data" && Copies.length > 0
            ),
        );
        const rows = Number((await asked(lab, BALANCES)).split("|")[0]);
        await typed(`echo a long passphrase >/run/pass; fleet backup ${BACKUP}`);
        await lab.host(other).crash();
        await until(
          "the way out is named",
          async () => (await reason(lab)).includes("fleet volume use-copy db_data"),
        );
        assert.match(
          await lab.fleet("h1", "volume", "use-copy", "--yes", "db_data"),
          /from the copy of/,
        );
        await until("the copy is used", async () => await asked(lab, "SELECT 1") === "1");
        assert.deepEqual((await asked(lab, BALANCES)).split("|"), [String(rows), "t"]);
        const note = await reason(lab);
        console.log(note.trim().split("\n")[0]);
        assert.match(
          note,
          /volume db_data is a copy of .* UTC, so up to \d+ (s|min) of later changes are lost/,
        );
      },
    );

    await t.step("a manager from an older backup keeps the newest data in use", async () => {
      await asked(lab, "CREATE TABLE newest (n integer)");
      await lab.host("h1").stop("agent", "SIGKILL");
      await Deno.remove(lab.host("h1").layout.dataDir, { recursive: true });
      await lab.host(other).boot();
      await lab.host(other).startEngine();
      await Promise.all([other, "h1"].map((host) => lab.host(host).startAgent()));
      await typed(`fleet restore --yes ${BACKUP}`);
      await until("the restored manager runs the database where it ran last", async () => {
        const tasks = await lab.running("db");
        const [container, ...more] = await lab.containers("db");
        return more.length === 0 && tasks.some(({ ID }) => ID === container?.task) &&
          container?.host === home && await asked(lab, "SELECT count(*) FROM newest") === "0";
      });
    });
  });
});
