/** The floating address, open connections and an app's addresses, through a power cut and `down`. */
import assert from "node:assert/strict";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import type { ApiNode } from "@/src/client/api_types.ts";
import { until } from "../../support/until.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import { loadProxyImage } from "../support/proxy_image.ts";

/** Tells a visitor's address. While `/hang` exists, it notes the request there and never answers. */
const PAGE = "#!/bin/sh\\n[ -e /hang ] && echo >>/hang && sleep 999\\necho; echo $$REMOTE_ADDR\\n";
const SERVER = `mkdir -p /www/cgi-bin; cd /www/cgi-bin; printf '${PAGE}' >index.cgi; ` +
  "chmod +x *; exec httpd -f -p 0.0.0.0:80 -h /www";

const server = (ports: string[], deploy: object = {}) => ({
  image: "busybox:latest",
  init: true,
  restart: "unless-stopped",
  command: ["sh", "-c", SERVER],
  ports,
  deploy: { ...deploy, placement: { constraints: ["node.labels.skip!=yes"] } },
});

const CLIENT = {
  image: "busybox:latest",
  init: true,
  command: "sleep 9999",
  deploy: { placement: { constraints: ["node.hostname==h1"] } },
};

async function followApp(t: Deno.TestContext, losesManagerFirst: boolean): Promise<void> {
  await withFleetLab("way-in", 2, async (lab) => {
    const h1 = lab.host("h1");
    const h2 = lab.host("h2");
    const floating = h1.address.replace(/\d+$/, "200");
    const services = {
      plain: server(["8080:80"]),
      balanced: server(["9000:80"], {
        endpoint_mode: "vip",
        labels: { "fleet.domain": "a.lan:80,http-only" },
      }),
      client: CLIENT,
    };
    const file = `${h1.layout.folder}/shop.yaml`;
    await Deno.writeTextFile(file, JSON.stringify({ services }));
    const up = () => lab.fleet("h1", "up", "-p", "shop", "-f", file, "--pull", "never");
    const inClient = async (script: string): Promise<string> =>
      (await h1.docker(["exec", "shop-client-1", "sh", "-c", script])).stdout;
    const seenAt = async (address: string): Promise<string> =>
      (await capture(["curl", "-sm1", "--noproxy", "*", `http://${address}:8080/`])).stdout.trim();
    const holds = async (host: typeof h1): Promise<boolean> =>
      (await host.exec(["ip", "-4", "addr"])).stdout.includes(`${floating}/32`);

    await Promise.all([lab.form(), loadProxyImage([h1, h2])]);
    await lab.fleet("h1", "floating", "add", "-d", "--node", "h1", floating);
    await until("h1 holds the address", () => holds(h1));
    await lab.fleet("h1", "floating", "add", "-d", floating);
    await lab.fleet("h1", "node", "update", "--label-add", "skip=yes", "h1");
    const printed = await up();
    /** The app would return to h1 as soon as it may run there. */
    const failOver = async (): Promise<void> => {
      const isDown = async () =>
        (await lab.get<ApiNode[]>("h1", "/nodes")).some(({ Status }) => Status.State === "down");
      await until("h2 is down", isDown, 90_000, 500);
      await lab.fleet("h1", "node", "update", "--label-rm", "skip", "h1");
    };
    const visitor = await seenAt(h2.address);
    const seesVisitor = () =>
      until(
        "the app sees its visitor",
        async () => await seenAt(floating) === visitor,
        90_000,
        500,
      );

    await t.step("the floating address goes to the plain container, and stays", async () => {
      assert.match(visitor, /^\d+\./);
      assert.ok(printed.includes(`http://${floating}:8080`), printed);
      await seesVisitor();
      await lab.fleet("h1", "compose", "-p", "shop", "restart", "plain");
      assert.deepEqual([await holds(h1), await holds(h2)], [false, true]);
      await seesVisitor();
    });

    /** Starts a client on each way, and returns the ways whose client still waits. */
    const startClients = async (): Promise<Set<string>> => {
      const curl = (url: string) => ["curl", "-fsm200", "--noproxy", "*", "-H", "Host: a.lan", url];
      const byDomain = curl(`http://${h1.address}/`);
      await until("the domain answers", async () => (await capture(byDomain)).code === 0, 30_000);
      const servers = [
        ...await lab.containers("shop_plain"),
        ...await lab.containers("shop_balanced"),
      ];
      const inServers = (...argv: string[]) =>
        Promise.all(servers.map(({ id }) => h2.docker(["exec", id, ...argv])));
      await inServers("touch", "/hang");
      const clients = {
        "own address": inClient("wget -qO- http://plain/"),
        "virtual address": inClient("wget -qO- http://balanced/"),
        "tasks": inClient("wget -qO- http://tasks.balanced/"),
        "plain port": capture(curl(`http://${h1.address}:8080/`)),
        "balanced port": capture(curl(`http://${h1.address}:9000/`)),
        "localhost": h1.exec(curl("http://127.0.0.1:9000/")),
        "IPv6": h1.exec(curl("http://[::1]:9000/")),
        "domain": capture(byDomain),
      };
      const waiting = new Set(Object.keys(clients));
      for (const [way, client] of Object.entries(clients)) {
        void client.catch(() => {}).finally(() => waiting.delete(way));
      }
      const requests = async () =>
        (await inServers("cat", "/hang")).map((one) => one.stdout).join("");
      await until("all clients wait", async () => (await requests()).length === waiting.size);
      return waiting;
    };

    await t.step("a power cut ends the connections of clients that only wait", async () => {
      const waiting = await startClients();
      if (losesManagerFirst) {
        await h2.stop("agent");
        await failOver();
        await until("the address has passed on", async () => !waiting.has("own address"), 120_000);
        const audits = async () =>
          (await lab.get<{ Networks: { Audits: number } }>("h1", "/fleet/info")).Networks
            .Audits;
        const begun = await audits();
        await until("10 s have passed", async () => await audits() > begun + 1, 60_000, 1_000);
        assert.equal(waiting.size, 7, `only these wait: ${[...waiting].join(", ")}`);
      }
      await h2.link("down");
      await h2.crash();
      if (!losesManagerFirst) await failOver();
      await seesVisitor();
      const replacedMs = performance.now();
      await until("all are reset", async () => waiting.size === 0, 20_000)
        .catch(() => assert.fail(`still waiting: ${[...waiting].join(", ")}`));
      console.log(`reset ${Math.round(performance.now() - replacedMs)} ms after the app answered`);
    });

    await t.step("the app has its addresses again after down and up", async () => {
      const addresses = () => inClient("hostname -i; nslookup -type=a plain. | grep 'Address: '");
      const before = await addresses();
      await lab.fleet("h1", "down", "-p", "shop");
      await up();
      assert.equal(await addresses(), before);
      assert.match(await inClient("wget -qO- http://plain/"), /^\d+\./);
    });
  });
}

Deno.test("the way in follows an app", (t) => followApp(t, false));
Deno.test("connections outlast the loss of the manager alone", (t) => followApp(t, true));
