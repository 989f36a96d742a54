/** Where a project begins on two machines, what its plan says, and how it moves. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";

Deno.test("a project stays on one node", async (t) => {
  await withHomeServer("home-place", { hosts: 2 }, async (server) => {
    await server.form();
    const [h1, h2] = [server.host("h1"), server.host("h2")];

    await t.step(
      "a taken port fails the start at home, and sends no service elsewhere",
      async () => {
        const cwd = `${PROJECTS}/site`;
        await h1.sh(
          "docker run -d --name taker --init --network host busybox:latest httpd -f -p 8080",
        );
        await until("httpd listens", async () => await h1.sh("ss -Hltn sport = :8080") !== "");
        const web = { ...idleService("pages:/data"), ports: ["8080:80"] };
        await h1.writeProject(cwd, { services: { web }, volumes: { pages: {} } });
        const plan = await h1.sh("fleet up --dry-run 2>&1", { cwd });
        assert.match(plan, /gets new data on h1: volume site_pages/);
        assert.doesNotMatch(plan, /another node/);
        const { code, stderr } = await h1.try("fleet up", { cwd });
        assert.equal(code, 3);
        assert.match(stderr, /port 8080\/tcp of service site_web is in use by .*httpd/);
        assert.equal(await h2.sh("docker ps -aq"), "");
        await h1.sh("docker rm -f taker; fleet up", { cwd });
        assert.match(await h1.sh("docker ps --format '{{.Names}}'"), /^site-web-1/m);
      },
    );

    await t.step("a client starts beside its VPN, although both have new folders", async () => {
      const cwd = `${PROJECTS}/vpn`;
      const client = { ...idleService("./client:/config"), network_mode: "service:vpn" };
      await h1.writeProject(cwd, { services: { vpn: idleService("./vpn:/config"), client } });
      await h1.sh("mkdir vpn client; fleet up", { cwd });
      const names = await Promise.all([h1, h2].map((one) => one.sh("docker ps -qf name=vpn-")));
      assert.deepEqual(names.map((ids) => ids.match(/\n/g)?.length ?? 0).sort(), [0, 2]);
      await h1.sh("fleet compose stop; fleet compose start; fleet compose restart client", { cwd });
      const again = await Promise.all([h1, h2].map((one) => one.sh("docker ps -qf name=vpn-")));
      assert.deepEqual(again, names);
    });

    await t.step("a monitor moves with the exporter that it reaches on localhost", async () => {
      const cwd = `${PROJECTS}/watch`;
      const command = ["httpd", "-f", "-p", "127.0.0.1:9100", "-h", "/etc"];
      const services = {
        monitor: { ...idleService("series:/data"), network_mode: "host" },
        exporter: { ...idleService(), network_mode: "host", command },
        page: idleService(),
      };
      const assertWhole = async (host: typeof h1): Promise<void> => {
        const ids = await host.sh("docker ps -qf label=com.docker.compose.project=watch");
        assert.equal(ids.match(/\n/g)?.length, 3);
        await h1.sh("fleet compose exec -T monitor wget -qO- 127.0.0.1:9100/passwd", { cwd });
      };
      await h1.writeProject(cwd, { services, volumes: { series: {} } });
      await h1.sh("fleet up", { cwd });
      await assertWhole(h1);
      const all = /Running again: watch_exporter, watch_monitor, watch_page/;
      assert.match(await h1.sh("fleet stack move watch h2 2>&1"), all);
      await assertWhole(h2);
      await h1.sh("fleet down; fleet up", { cwd });
      await assertWhole(h2);
      assert.match(await h1.sh("fleet volume move watch_series h1 2>&1"), all);
      await assertWhole(h1);
    });
  });
});
