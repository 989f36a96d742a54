import assert from "node:assert/strict";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { until } from "../../support/until.ts";
import { BINARY, withFleetLab } from "../support/fleet_lab.ts";

/** `db` adds a line to its volume at each start, and `web` serves what it reads from `db`. */
const FILE = `
services:
  db:
    image: busybox:latest
    command: sh -c 'echo start >>/rows/index.html; exec httpd -f -h /rows'
    stop_grace_period: 3s
    volumes: [rows:/rows]
    deploy: {placement: {constraints: [node.hostname==h3]}}
  web:
    image: busybox:latest
    command: sh -c 'until wget -qO /index.html db; do sleep 0.2; done; exec httpd -f -h /'
    stop_grace_period: 0s
    ports: ["8080:80"]
    deploy: {mode: global}
volumes: {rows: {}}
networks: {default: {ipam: {config: [subnet: 10.0.1.0/24]}}}
`;

Deno.test("networks in use get other subnets", async (t) => {
  await withFleetLab("renumber", 3, async (lab) => {
    const [h1, h2, h3] = [lab.host("h1"), lab.host("h2"), lab.host("h3")];
    const cwd = await Deno.makeTempDir();
    await using _ = { [Symbol.asyncDispose]: () => Deno.remove(cwd, { recursive: true }) };
    await Deno.writeTextFile(`${cwd}/compose.yaml`, FILE);
    const env = { ...h2.env(), COMPOSE_PROJECT_NAME: "shop" };
    const up = () => must([BINARY, "up", "--wait"], { cwd, env, timeoutMs: 120_000 });
    const serves = (starts: number, ...hosts: string[]) =>
      until(
        `${hosts} serve ${starts} starts`,
        async () => {
          const pages = await Promise.all(
            hosts.map((name) =>
              lab.host(name).exec(["curl", "-s", "-m", "2", "--noproxy", "*", "127.0.0.1:8080"])
            ),
          );
          return pages.every(({ stdout }) => stdout === "start\n".repeat(starts));
        },
        120_000,
        200,
      );
    const routes = async (name: string) => (await lab.host(name).exec(["ip", "route"])).stdout;

    await t.step("init and join warn of a LAN that networks would hide", async () => {
      await h1.exec(["ip", "addr", "add", "10.3.0.1/24", "dev", "eth0"]);
      const pool = ["--default-addr-pool", "10.0.0.0/14", "--advertise-addr", h1.address];
      assert.match((await lab.try("h1", "init", ...pool)).stderr, /Warning: .* 10.3.0.0\/24/);
      await until("ingress", async () => /ingress/.test(await lab.fleet("h1", "network", "ls")));
      await h2.exec(["ip", "addr", "add", "10.0.0.2/24", "dev", "eth0"]);
      const token = (await lab.fleet("h1", "join-token", "-q", "manager")).trim();
      const join = (host: typeof h1) =>
        lab.try(host.name, "join", "--advertise-addr", host.address, "--token", token, h1.address);
      assert.match((await join(h2)).stderr, /would hide 10.0.0.0\/24.* network renumber ingress/);
      assert.equal((await join(h3)).stderr, "");
      assert.match((await lab.try("h1", "doctor")).stdout, /fleet network renumber ingress/);
      assert.match(await lab.fleet("h1", "network", "renumber", "-y", "ingress"), /10.0.32.0\/19/);
      await up();
      await serves(1, "h1", "h2", "h3");
      assert.match(await routes("h2"), /^10.0.0.0\/24 dev eth0/m);
    });

    await t.step("the leader is lost while the tasks stop, and follows later", async () => {
      const flags = ["--yes", "--detach", "--subnet", "10.1.0.0/20"];
      await lab.fleet("h2", "network", "renumber", ...flags, "shop_default");
      await h1.crash();
      await serves(2, "h2", "h3");
      await h1.boot();
      await h1.startEngine();
      await h1.startAgent();
      await lab.converged("shop_web", 3);
      await serves(2, "h1");
      assert.doesNotMatch(await routes("h1"), /10.0.1.0/);
    });

    await t.step("ingress moves past a node that is cut off with running containers", async () => {
      await h1.link("down");
      await until(
        "h1 is down",
        async () => /Down/.test((await lab.try("h2", "node", "ls")).stdout),
        90_000,
        1_000,
      );
      await lab.fleet("h2", "network", "renumber", "--yes", "ingress");
      await serves(2, "h2", "h3");
      await h1.link("up");
      await until("h1 has moved", async () => !/10.0.32.0/.test(await routes("h1")), 90_000, 200);
      await lab.converged("shop_web", 3, 120_000, "h2");
      await serves(2, "h1");
    });

    await t.step("fleet up changes nothing", async () => {
      const before = await lab.containers("shop_db");
      await up();
      assert.deepEqual(await lab.containers("shop_db"), before);
      assert.match(await routes("h3"), /^10.1.0.0\/20/m);
      await until(
        "all is well",
        async () => (await lab.try("h2", "doctor")).code === 0,
        60_000,
        2_000,
      );
    });
  });
});
