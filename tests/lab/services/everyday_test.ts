import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { withSharedCluster } from "../support/shared_cluster.ts";

interface ServiceJson {
  readonly Spec: { readonly UpdateConfig?: { readonly Order?: string } };
  readonly UpdateStatus?: { readonly State?: string };
}

Deno.test("run, restart and stop on real engines", async (t) => {
  await withSharedCluster({ hosts: 2, managers: 1 }, async (lab) => {
    await t.step(
      "run starts one task on the given node, publishes its port, and accepts flags after the image",
      async () => {
        await lab.fleet(
          "h1",
          ...["run", "busybox", "-r", "web", "--node", "h2", "-e", "WORD=hello", "-p", "8080:80"],
          ...[
            "--",
            "sh",
            "-c",
            "trap 'exit 0' TERM; echo $WORD >/index.html; httpd -p 80 -h /; while :; do sleep 1; done",
          ],
        );
        await lab.converged("web", 1);
        assert.deepEqual((await lab.containers("web")).map(({ host }) => host), ["h2"]);
        await until("the service's port answers", async () => {
          const asked = ["curl", "-s", "-m", "2", `http://${lab.host("h1").address}:8080/`];
          return (await lab.host("h1").exec(asked)).stdout === "hello\n";
        });
      },
    );

    await t.step(
      "restart starts the new task first, and does not change the service's update order",
      async () => {
        await lab.fleet("h1", "service", "update", "-q", "--update-order", "stop-first", "web");
        const [before] = await lab.containers("web");
        const since = (await lab.host("h2").exec(["date", "+%s.%N"])).stdout.trim();
        await lab.fleet("h1", "restart", "web");
        await lab.converged("web", 1);
        const [after] = await lab.containers("web");
        assert.notEqual(after?.id, before?.id);
        const { stdout } = await lab.host("h2").exec([
          "sh",
          "-c",
          `docker events --since ${since} --until $(date +%s.%N) --filter event=start --filter event=die --format '{{.Action}} {{.ID}}'`,
        ]);
        assert.deepEqual(stdout.trim().split("\n"), [`start ${after?.id}`, `die ${before?.id}`]);
        const service = await lab.get<ServiceJson>("h1", "/v1.41/services/web");
        assert.equal(service.Spec.UpdateConfig?.Order, "stop-first");
        assert.equal(service.UpdateStatus?.State, "completed");
      },
    );

    await t.step("stop keeps the service without tasks, and restart brings them back", async () => {
      await lab.fleet("h1", "stop", "web");
      await until("no container is left", async () => (await lab.containers("web")).length === 0);
      await lab.fleet("h1", "restart", "web");
      await lab.converged("web", 1);
    });

    await t.step("a worker's failed reload is in the managers' list of problems", async () => {
      const h2 = lab.host("h2");
      const path = `${h2.layout.dataDir}/node.crt`;
      const good = await Deno.readTextFile(path);
      await Deno.writeTextFile(path, "damaged");
      h2.signal("agent", "SIGHUP");
      await until(
        "the problem is listed",
        async () =>
          JSON.stringify(await lab.get("h1", "/fleet/problems")).includes("settings-unread"),
        60_000,
      )
        .finally(() => Deno.writeTextFile(path, good));
      h2.signal("agent", "SIGHUP");
    });

    await t.step("a running agent continues after a restart of Docker", async () => {
      const h2 = lab.host("h2");
      const agent = h2.pid("agent");
      await h2.stop("dockerd");
      assert.match((await lab.try("h2", "info")).stderr, /no Docker Engine answers on /);
      await h2.startEngine();
      await lab.converged("web", 1);
      // The restarted engine also runs new tasks.
      await lab.fleet("h1", "restart", "web");
      await lab.converged("web", 1);
      await until("the service's port answers", async () => {
        const asked = ["curl", "-s", "-m", "2", `http://${lab.host("h1").address}:8080/`];
        return (await lab.host("h1").exec(asked)).stdout === "hello\n";
      });
      assert.equal(h2.pid("agent"), agent);
    });
  });
});
