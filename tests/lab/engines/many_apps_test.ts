/** A real agent asks for short lists, and the newest and the oldest engine understand them. */
import assert from "node:assert/strict";
import { testEngines } from "@/scripts/fetch_engine.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { pause } from "@/src/base/abortable.ts";
import { until } from "../../support/until.ts";
import { BINARY, type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { type Listing, recordListings } from "../support/listing_recorder.ts";

/**
 * Three lists of all containers can fall into any step: the usage figures, the first check of MAC
 * addresses, and the search for replaced folders among new data.
 */
const RARE_LISTS = 3;
/** The agent's timers are the subject. Its checks of containers repeat every 30 or 60 s. */
const IDLE_MS = 61_000;

const project = (port: number): string =>
  `services:
  db:
    image: busybox:latest
    command: [sh, -c, "touch /var/lib/mysql/table; exec sleep 100000"]
    stop_grace_period: 0s
    ports: ["${port}:80"]
    volumes: ["data:/var/lib/mysql"]
volumes: { data: {} }
`;

async function up(lab: FleetLab, app: string, port: number): Promise<void> {
  const cwd = `${lab.host("h1").layout.folder}/${app}`;
  await Deno.mkdir(cwd);
  await Deno.writeTextFile(`${cwd}/compose.yaml`, project(port));
  await must([BINARY, "up", "-d"], { cwd, env: lab.host("h1").env(), timeoutMs: 120_000 });
}

/** A list that has the first app's container grows with every app. */
function assertFewFullLists(listings: readonly Listing[]): void {
  const full = listings.filter(({ names }) => names.includes("blog-db-1"));
  const queries = full.map(({ query }) => `/containers/json${query}`).join("\n");
  assert.ok(full.length <= RARE_LISTS, `${full.length} lists of all containers:\n${queries}`);
}

for (const suite of ["sid", "bookworm"] as const) {
  Deno.test(`one more app beside others, on the engine of ${suite}`, async (t) => {
    const options = {
      engines: await testEngines([suite]),
      engineSettings: { features: { "containerd-snapshotter": suite === "sid" } },
    };
    await withFleetLab("manyapps", 1, async (lab) => {
      const host = lab.host("h1");
      await using recorder = await recordListings(host);
      await lab.form();
      await up(lab, "blog", 8001);
      await up(lab, "shop", 80);

      await t.step("a deployment does not list the containers of other apps", async () => {
        recorder.listings.length = 0;
        await up(lab, "wiki", 8003);
        assert.ok(recorder.listings.some(({ names }) => names.includes("wiki-db-1")));
        assertFewFullLists(recorder.listings);
      });

      await t.step("an idle agent does not keep listing all containers", async () => {
        recorder.listings.length = 0;
        await pause(IDLE_MS, new AbortController().signal);
        assertFewFullLists(recorder.listings);
      });

      await t.step("a task's port 80 does not count as another program's", async () => {
        const isOfPorts = ({ query }: { query: string }): boolean => query.includes("publish");
        recorder.listings.length = 0;
        await host.docker(["create", "busybox:latest", "true"]);
        await until("the node has looked", () => recorder.listings.some(isOfPorts));
        assert.deepEqual(recorder.listings.find(isOfPorts)?.names, ["shop-db-1"]);
      });

      await t.step("a writer that has just started keeps the task from starting", async () => {
        await lab.fleet("h1", "service", "scale", "blog_db=0");
        await lab.converged("blog_db", 0);
        const run = ["run", "-d", "--name", "rival", "-v", "blog_data:/var/lib/mysql"];
        await host.docker([...run, "busybox:latest", "sleep", "100000"]);
        await lab.fleet("h1", "service", "scale", "--detach", "blog_db=1");
        await until("the task waits", async () => {
          return JSON.stringify(await lab.tasks("blog_db")).includes("container rival writes");
        });
        assert.deepEqual(await lab.containers("blog_db"), []);
      });
    }, options);
  });
}
