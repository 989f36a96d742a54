/** Power cuts of a worker and of its manager, with a database that is slow to become healthy. */
import assert from "node:assert/strict";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { until } from "../../support/until.ts";
import { withFleetLab } from "../support/fleet_lab.ts";

/** Each service notes in `order` when it is ready. */
const service = (name: string, host: string, folder: string, dependency?: string) =>
  `  ${name}:
    image: busybox:latest
    restart: unless-stopped
    stop_grace_period: 0s
    command: [sh, -c, "${
    dependency ? "" : "sleep 3; "
  }echo ${name} >>/notes/order; touch /dev/shm/up; sleep 100000"]
    healthcheck: { test: [CMD, test, -e, /dev/shm/up], interval: 1s, retries: 60 }
    volumes: ["${folder}:/notes"]
    deploy: { placement: { constraints: [node.hostname==${host}] } }
    depends_on: { ${dependency ? `${dependency}: { condition: service_healthy }` : ""} }
`;

async function powerOn(host: LabHost): Promise<void> {
  await host.boot();
  await host.startEngine();
  await host.startAgent();
}

Deno.test("after a power cut, services start in the order of depends_on", async (t) => {
  await withFleetLab("order", 2, async (lab) => {
    const [h1, h2] = [lab.host("h1"), lab.host("h2")];
    await lab.form();
    // The hosts share this machine's disk, so all services write to one file.
    const top = h1.layout.folder;
    await Deno.writeTextFile(`${top}/order`, "");
    const folders = ["db", "api", "web"].map((name) => `${top}/${name}`);
    for (const folder of folders) {
      await Deno.mkdir(folder);
      await Deno.link(`${top}/order`, `${folder}/order`);
    }
    await Deno.writeTextFile(
      `${top}/compose.yaml`,
      "name: shop\nservices:\n" + service("db", "h2", folders[0]!) +
        service("api", "h2", folders[1]!, "db") + service("web", "h1", folders[2]!, "api"),
    );
    const { code, stderr } = await h1.exec(["sh", "-c", `cd ${top} && fleet up`], {
      timeoutMs: 120_000,
    });
    assert.equal(code, 0, stderr);
    const startsAs = async (...names: string[]) => {
      const order = async () => (await Deno.readTextFile(`${top}/order`)).split("\n").slice(0, -1);
      await until(`${names} start`, async () => (await order()).length >= names.length, 100_000);
      const seen = await order();
      await Deno.truncate(`${top}/order`);
      assert.deepEqual(seen, names);
    };
    const listed = () => lab.fleet("h1", "service", "ls", "--format", "{{.Replicas}}");
    const settled = () => until("all run", async () => await listed() === "1/1\n".repeat(3));
    await startsAs("db", "api", "web");

    await t.step("across nodes, and a waiting task does not count as running", async () => {
      await Promise.all([h1.crash(), h2.crash()]);
      await powerOn(h1);
      await until(
        "web says why it waits",
        async () =>
          /waiting for shop_api/.test(
            (await lab.try("h1", "service", "ps", "--no-trunc", "shop_web")).stdout,
          ),
      );
      assert.match(await lab.fleet("h1", "service", "ls"), /shop_web .* 0\/1/);
      await powerOn(h2);
      await startsAs("db", "api", "web");
      await settled();
    });

    await t.step("when the manager has replaced the absent node's tasks", async () => {
      await h2.crash();
      await until(
        "h2 is down",
        async () => (await lab.tasks("shop_api")).some(({ Status }) => Status.State === "pending"),
        100_000,
      );
      await powerOn(h2);
      await startsAs("db", "api");
      await settled();
    });

    await t.step("without a manager", async () => {
      await Promise.all([h1.crash(), h2.crash()]);
      await powerOn(h2);
      await startsAs("db", "api");
    });
  });
});
