/** Tests that data with copies has one writer when its node is cut off or the manager is lost. */
import assert from "node:assert/strict";
import type { Volume } from "@/src/model/data/volume.ts";
import { type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { until } from "../../support/until.ts";

const TAKE_OVER_S = 30;
/** Writes the kernel's uptime, which all hosts share. As process 1, the shell ignores SIGTERM. */
const WRITER = "while :; do read now _ </proc/uptime; echo $HOSTNAME $now >>/data/rows; " +
  "usleep 200000; done";

/** The rows in a host's volume. Each start of the writer has its own name. */
async function rowsOn(lab: FleetLab, host: string): Promise<{ writer: string; atS: number }[]> {
  const inspect = ["volume", "inspect", "-f", "{{.Mountpoint}}", "rows"];
  const folder = (await lab.host(host).docker(inspect)).stdout.trim();
  if (folder === "") return [];
  return (await Deno.readTextFile(`${folder}/rows`)).split("\n").slice(0, -1)
    .map((line) => line.split(" ")).map(([writer, at]) => ({ writer: writer!, atS: Number(at) }));
}

const hostsOf = async (lab: FleetLab) =>
  (await lab.containers("db")).map(({ host }) => host).join();

const errors = (lab: FleetLab) =>
  lab.fleet("h1", "service", "ps", "--no-trunc", "db", "--format", "{{.Error}}");

/** Starts the writer on a worker, and waits until its volume has a copy and a lease. */
async function startWriter(lab: FleetLab) {
  await lab.form({ managers: 1 });
  await lab.fleet("h1", "node", "update", "--availability", "pause", "h1");
  await lab.fleet(
    "h1",
    ...["service", "create", "-q", "-d", "--no-resolve-image", "--name", "db"],
    ...["--stop-grace-period", "10m", "--mount", "type=volume,source=rows,target=/data"],
    ...["busybox:latest", "sh", "-c", WRITER],
  );
  await lab.converged("db", 1);
  const [home, other] = await hostsOf(lab) === "h2" ? ["h2", "h3"] : ["h3", "h2"] as const;
  const volume = () => lab.get<Volume>("h1", "/fleet/volumes/rows");
  await lab.fleet("h1", "volume", "update", "--copies", "2", "--failover", "30s", "rows");
  const renewal = `${lab.host(home).layout.dataDir}/lease-renewal`;
  await until("a copy and a lease exist", async () => {
    await Deno.stat(renewal);
    return (await volume()).Copies?.length === 1;
  });
  return { home, other, renewal };
}

Deno.test("a lease ends without the agent, but only on a machine that is cut off", async (t) => {
  await withFleetLab("no-agent", 3, async (lab) => {
    const { home, other, renewal } = await startWriter(lab);
    const lastRow = async () => (await rowsOn(lab, home)).at(-1)!;
    const before = await lastRow();

    await t.step("the writer outlives its agent", async () => {
      const first = await Deno.readTextFile(renewal);
      await until("the lease is in use", async () => await Deno.readTextFile(renewal) !== first);
      await lab.host(home).stop("agent", "SIGKILL");
      const { atS } = await lastRow();
      await until(
        "the writer passes the take-over time",
        async () => (await lastRow()).atS > atS + TAKE_OVER_S + 2,
      );
      assert.equal(await hostsOf(lab), home);
    });

    await t.step("its last row after a cut is older than the copy's first", async () => {
      await lab.lab.cut(home, "h1");
      await lab.lab.cut(home, other);
      const news = async () =>
        (await rowsOn(lab, other)).filter(({ writer }) => writer !== before.writer);
      await until("the copy is written", async () => (await news()).length > 5, 120_000);
      assert((await lastRow()).atS < (await news())[0]!.atS);
      assert.equal(await hostsOf(lab), other);
    });
  });
});

Deno.test("a cut-off node stops writing before its copy takes over", async (t) => {
  await withFleetLab("leases", 3, async (lab) => {
    const { home, other, renewal } = await startWriter(lab);

    await t.step("the writer outlives the manager", async () => {
      const last = (await rowsOn(lab, home)).at(-1)!;
      await lab.host("h1").crash();
      await until(
        "the writer passes the take-over time",
        async () => (await rowsOn(lab, home)).at(-1)!.atS > last.atS + TAKE_OVER_S + 10,
      );
      await lab.host("h1").boot();
      await lab.host("h1").startEngine();
      await lab.host("h1").startAgent();
      await until("all nodes are ready", async () => {
        const states = await lab.fleet("h1", "node", "ls", "--format", "{{.Status}}");
        return states === "Ready\n".repeat(3);
      });
      assert.equal((await rowsOn(lab, home)).at(-1)!.writer, last.writer);
    });

    await t.step("the cut-off node's last row is older than the copy's first", async () => {
      const before = (await rowsOn(lab, home)).at(-1)!;
      await lab.lab.cut(home, "h1");
      await lab.lab.cut(home, other);
      const news = async () =>
        (await rowsOn(lab, other)).filter(({ writer }) => writer !== before.writer);
      await until("the copy is written", async () => (await news()).length > 0, 120_000);
      // A program can write before the engine lists its container as running.
      await until("a writer is listed", async () => await hostsOf(lab) !== "", 10_000);
      assert.equal(await hostsOf(lab), other);
      const [last, first] = [(await rowsOn(lab, home)).at(-1)!, (await news())[0]!];
      const since = ({ atS }: { atS: number }) => (atS - before.atS).toFixed(1);
      console.log(`last row ${since(last)} s after the cut, first new row after ${since(first)} s`);
      assert(last.atS < before.atS + TAKE_OVER_S && last.atS < first.atS);
      const copied = (await rowsOn(lab, other)).findLast(({ writer }) => writer === before.writer)!;
      const [, statedS] =
        /(\d+) s (?:of later changes are lost|if its machine only lost its network)"/.exec(
          await errors(lab),
        ) ?? [];
      assert(Number(statedS) >= last.atS - copied.atS, await errors(lab));
    });

    await t.step("the node returns, and writes no more", async () => {
      const rows = await rowsOn(lab, home);
      await lab.lab.heal(home, "h1");
      await lab.lab.heal(home, other);
      await until("the reason is known", async () => (await errors(lab)).includes("was cut off"));
      await until("the lease is withdrawn", () => Deno.stat(renewal).then(() => false, () => true));
      assert.equal(await hostsOf(lab), other);
      assert.deepEqual(await rowsOn(lab, home), rows);
    });

    await t.step("a running node that is removed stops its writer", async () => {
      await lab.fleet("h1", "node", "rm", "--force", other);
      await until("the writer is gone", async () => !(await hostsOf(lab)).includes(other), 15_000);
    });
  });
});
