/** Lost leaders and changing clocks are tested in virtual time, in `tests/scenario`. */
import assert from "node:assert/strict";
import type { ApiService } from "@/src/client/api_types.ts";
import type { ScheduledRun } from "@/src/model/services/service.ts";
import { withSharedCluster } from "../support/shared_cluster.ts";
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

async function runsOf(lab: FleetLab, name: string): Promise<readonly ScheduledRun[]> {
  const service = await lab.get<ApiService>("h1", `/v1.41/services/${name}`);
  return service.Schedule?.Runs ?? [];
}

Deno.test("scheduled runs on real engines", async (t) => {
  await withSharedCluster({ hosts: 2, managers: 1 }, async (lab) => {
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

    await t.step(
      "a failed run is an event, and labels of swarm-cronjob start a service",
      async () => {
        const cron = ["--label", "swarm.cronjob.enable=true", "--label"];
        await lab.docker(
          "h1",
          ...["service", "create", "--detach", "--name", "cron", "--replicas", "0"],
          ...["--restart-condition", "none", ...cron, "swarm.cronjob.schedule=*/4 * * * * *"],
          ...["busybox:latest", "false"],
        );
        await until(
          "a failed run",
          async () => (await runsOf(lab, "cron")).some(({ State }) => State === "failed"),
        );
        const events = await lab.fleet(
          "h1",
          ...["events", "--since", "1m", "--until", "0s", "--filter", "event=run_failed"],
        );
        assert.match(events, /service run_failed .*non-zero exit \(1\)/);
      },
    );
    await Deno.remove(folder, { recursive: true });
  });
});
