import assert from "node:assert/strict";
import type { ApiService } from "../../../cli/api_types.ts";
import type { ScheduledRun } from "../../../src/model/service.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import type { FleetLab } from "../support/fleet_lab.ts";
import { until } from "../../support/until.ts";

/** Runs a shell command line on the first host, as a user who follows the docs would type it. */
async function type(lab: FleetLab, folder: string, line: string): Promise<string> {
  const { code, stdout, stderr } = await lab.host("h1").exec(
    ["sh", "-c", `cd ${folder} && ${line}`],
    { timeoutMs: 60_000 },
  );
  assert.equal(code, 0, `${line}: ${stderr}`);
  return stdout;
}

async function runsOf(lab: FleetLab, name: string, host = "h1"): Promise<readonly ScheduledRun[]> {
  const service = await lab.get<ApiService>(host, `/v1.41/services/${name}`);
  return service.Schedule?.Runs ?? [];
}

Deno.test("scheduled runs on real engines, while a leader is lost at the second of a run", async (t) => {
  await withFleetLab("schedules", 3, async (lab) => {
    await lab.form({ managers: 3 });
    const folder = await Deno.makeTempDir();

    await t.step(
      "the guide's commands schedule a job, run it at once and end its schedule",
      async () => {
        await type(
          lab,
          folder,
          `fleet service create --name backup --mode replicated-job --schedule "0 3 * * *" --time-zone Europe/Berlin busybox:latest true`,
        );
        assert.match(
          await type(lab, folder, "fleet schedule ls"),
          /^backup +0 3 \* \* \* +Europe\/Berlin +in /m,
        );
        assert.deepEqual(await lab.tasks("backup"), []);
        await type(lab, folder, "fleet service update --force backup");
        assert.match(await type(lab, folder, "fleet service ps backup"), /^20.* complete$/m);
        await type(lab, folder, `fleet service update --schedule "" backup`);
        await type(
          lab,
          folder,
          `printf 'services: { clean: { image: "busybox:latest", deploy: { mode: replicated-job, labels: { fleet.schedule: "@daily" } } } }\n' >jobs.yaml`,
        );
        await type(lab, folder, "fleet stack deploy --detach -c jobs.yaml jobs");
        await type(
          lab,
          folder,
          "docker service create --detach --name sweep --mode replicated-job --label fleet.schedule=@weekly busybox:latest true",
        );
        // Docker's client sends the whole spec back with an update. The label with the schedule
        // must survive this.
        await lab.docker("h1", "service", "update", "--detach", "--env-add", "A=1", "sweep");
        assert.match(await type(lab, folder, "fleet schedule ls"), /^sweep +@weekly +UTC/m);
        assert.deepEqual([...await lab.tasks("jobs_clean"), ...await lab.tasks("sweep")], []);
        assert.match(await type(lab, folder, "fleet schedule ls"), /^jobs_clean +@daily +UTC/m);
        assert.doesNotMatch(await type(lab, folder, "fleet schedule ls"), /backup/);
      },
    );

    await t.step("each due time has one run, whichever manager leads", async () => {
      await lab.fleet(
        "h1",
        ...["service", "create", "--name", "tick", "--mode", "replicated-job"],
        ...["--schedule", "@every 5s", "--schedule-overlap", "both", "--schedule-keep", "50"],
        ...["busybox:latest", "true"],
      );
      await until("a first run", async () => (await runsOf(lab, "tick")).length > 0);
      const [first] = await runsOf(lab, "tick");
      // The leader's machine loses power when the third run is due.
      const lostAtMs = Date.parse(first!.Due) + 10_000;
      await new Promise((resolve) => setTimeout(resolve, lostAtMs - Date.now()));
      await lab.host("h1").crash();
      const enough = lostAtMs + 20_000;
      let runs: readonly ScheduledRun[] = [];
      await until("runs under the next leader", async () => {
        runs = await runsOf(lab, "tick", "h2");
        return runs.some(({ Due }) => Date.parse(Due) >= enough);
      });
      const due = runs.map(({ Due }) => Date.parse(Due));
      assert.deepEqual(due, due.map((_, i) => due[0]! + i * 5_000));
      assert.deepEqual(runs.filter(({ StartedAt }) => StartedAt === undefined), []);
    });

    await t.step(
      "a failed run is an event, and labels of swarm-cronjob start a service",
      async () => {
        const cron = ["--label", "swarm.cronjob.enable=true", "--label"];
        await lab.docker(
          "h2",
          ...["service", "create", "--detach", "--name", "cron", "--replicas", "0"],
          ...["--restart-condition", "none", ...cron, "swarm.cronjob.schedule=*/4 * * * * *"],
          ...["busybox:latest", "false"],
        );
        await until(
          "a failed run",
          async () => (await runsOf(lab, "cron", "h2")).some(({ State }) => State === "failed"),
        );
        const events = await lab.fleet(
          "h2",
          ...["events", "--since", "1m", "--until", "0s", "--filter", "event=run_failed"],
        );
        assert.match(events, /service run_failed .*non-zero exit \(1\)/);
      },
    );
    await Deno.remove(folder, { recursive: true });
  });
});
