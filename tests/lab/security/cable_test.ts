/** h1 and h2 are at home, and h3 is a rented server. Only h1 runs the proxy. */
import assert from "node:assert/strict";
import type { ProblemList } from "@/src/model/problem.ts";
import { until } from "../../support/until.ts";
import { packetsOnCable, PLAIN_VXLAN, withText } from "../support/cable.ts";
import { doctorSays } from "../support/doctor_advice.ts";
import { type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { loadProxyImage } from "../support/proxy_image.ts";

const MARKER = "my-session-4711";
const RENTED = "203.0.113.3";
const SERVER = ["busybox:latest", "sh", "-c", "hostname >/index.html; exec httpd -f -p 80 -h /"];
const SILENT = ["busybox:latest", "sleep", "100000"];
const BLOCKED = ["INPUT", "-p", "udp", "--dport", "4788", "-j", "DROP"];

async function create(lab: FleetLab, name: string, host: string, ...more: string[]): Promise<void> {
  const flags = ["--detach", "--no-resolve-image", "--stop-signal", "SIGKILL", "--name", name];
  const place = ["--constraint", `node.hostname==${host}`];
  await lab.fleet("h1", "service", "create", ...flags, ...place, ...more);
  await lab.converged(name, more.includes("--replicas") ? 2 : 1);
}

async function curl(lab: FleetLab, url: string, ...more: string[]): Promise<string> {
  const flags = ["-sk", "--noproxy", "*", "-m", "5", "-b", `session=${MARKER}`];
  const way = ["--connect-to", "::127.0.0.1:"];
  return (await lab.host("h1").exec(["curl", ...flags, ...way, ...more, url])).stdout;
}

const answers = async (lab: FleetLab, url: string): Promise<boolean> =>
  await curl(lab, url, "-o", "/dev/null", "-w", "%{http_code}") === "200";
const untilAnswers = (lab: FleetLab, url: string): Promise<unknown> =>
  until(`${url} answers`, () => answers(lab, url), 90_000, 250);

/** The packets with the visitor's cookie in clear on the host's cable, during one request. */
const leaks = (lab: FleetLab, host: string, url: string): Promise<number> =>
  packetsOnCable(lab.host(host), withText(MARKER), async () => assert.ok(await answers(lab, url)));

async function problem(lab: FleetLab, kind: string): Promise<string | undefined> {
  const { Problems } = await lab.get<ProblemList>("h1", "/fleet/problems");
  const found = Problems.find(({ Kind }) => Kind === kind);
  return found && `${found.Subject}: ${found.Sentence} -> ${found.WayOut}`;
}

const untilProblem = (lab: FleetLab, kind: string, text: RegExp): Promise<unknown> =>
  until(`${text}`, async () => text.test(await problem(lab, kind) ?? ""), 60_000, 250);

async function receiversOn(lab: FleetLab, host: string): Promise<string[]> {
  const { stdout } = await lab.host(host).docker(["ps", "-aqf", "name=fleet-receiver-"]);
  return stdout.split("\n").filter(Boolean);
}

Deno.test("nothing that must be encrypted crosses a cable in clear", async (t) => {
  await withFleetLab("cable", 3, async (lab) => {
    const h1 = lab.host("h1");
    const h2 = lab.host("h2");
    const h3 = lab.host("h3");
    await loadProxyImage(lab.lab.hosts);
    await lab.fleet("h1", "init", "--advertise-addr", h1.address);
    const token = (await lab.fleet("h1", "join-token", "-q", "worker")).trim();
    await lab.fleet("h2", "join", "--token", token, h1.address);
    const closed = "iptables -A INPUT -i fl-+ -p tcp --syn -j DROP";
    await h2.exec(["sh", "-c", closed]);
    const domains = ["--domain", "vault.lan:80,sticky", "--domain", "closed.lan:81"];
    await create(lab, "vault", "h2", "--replicas", "2", "-p", "8080:80", ...domains, ...SERVER);
    const onlyHere = ["--constraint-add", "node.hostname==h1"];
    await lab.fleet("h1", "service", "update", "--quiet", ...onlyHere, "fleet-proxy");

    await t.step("a request over HTTPS stays encrypted, through a firewall", async () => {
      await untilAnswers(lab, "https://vault.lan/");
      assert.equal(await leaks(lab, "h2", "https://vault.lan/"), 0);
      assert.ok(await leaks(lab, "h2", "http://h1:8080/") > 0, "the counter sees plain HTTP");
    });

    await t.step("a browser keeps its task, and a closed port is named", async () => {
      const first = await curl(lab, "https://vault.lan/", "-i");
      const [, cookie = ""] = /set-cookie: (fleet-\w+=\w+)/i.exec(first) ?? [];
      for (let i = 0; i < 4; i++) {
        const page = await curl(lab, "https://vault.lan/", "-H", `Cookie: ${cookie}`);
        assert.ok(page && first.endsWith(page), `${first} ${page}`);
      }
      assert.match(await curl(lab, "https://closed.lan/"), /^Nothing answers on port 81 /);
    });

    await t.step("without a receiver the domain fails, until the agent is back", async () => {
      await h2.stop("agent");
      assert.ok(await answers(lab, "https://vault.lan/"), "the receiver needs no agent");
      await h2.docker(["rm", "-f", ...await receiversOn(lab, "h2")]);
      const fails = async () => assert.equal(await answers(lab, "https://vault.lan/"), false);
      assert.equal(await packetsOnCable(h2, withText(MARKER), fails), 0);
      await h2.startAgent();
      await untilAnswers(lab, "https://vault.lan/");
    });

    await t.step("a rented server without WireGuard's port gets and sends no frame", async () => {
      await h3.exec(["ip", "addr", "add", `${RENTED}/32`, "dev", "eth0"]);
      for (const host of [h1, h2]) await host.exec(["ip", "route", "add", RENTED, "dev", "eth0"]);
      await h3.exec(["iptables", "-I", ...BLOCKED]);
      const frames = await packetsOnCable(h3, PLAIN_VXLAN, async () => {
        await lab.fleet("h3", "join", "--token", token, "--advertise-addr", RENTED, h1.address);
        await create(lab, "shop", "h3", "--domain", "shop.lan:80", ...SERVER);
        await untilProblem(lab, "path-unencrypted", /^h3: .* h1, h2 .* blocks .* UDP port 4788/);
        await doctorSays(lab, "h1", 1, /h1 -> h3: broken: fleet blocks this path/);
      });
      assert.equal(frames, 0);
      assert.ok(await answers(lab, "https://vault.lan/"), "the machines at home keep their path");
    });

    await t.step("nor does it accept a frame in clear", async () => {
      const delivered = async (): Promise<string> =>
        (await h3.exec(["sh", "-c", "cat /sys/class/net/flx-*/statistics/rx_packets"])).stdout;
      const before = await delivered();
      const send = `device=$(ls /sys/class/net | grep flx-)
        ip neigh add 10.0.0.250 lladdr 02:42:0a:00:00:fa dev fl-\${device#flx-}
        bridge fdb add 02:42:0a:00:00:fa dev $device dst ${RENTED} self
        bridge fdb add 02:42:0a:00:00:fa dev $device master static
        busybox ping -c1 -W1 -I fl-\${device#flx-} 10.0.0.250`;
      assert.ok(await packetsOnCable(h3, PLAIN_VXLAN, () => h1.exec(["sh", "-c", send])) > 0);
      assert.equal(await delivered(), before);
    });

    await t.step("once the port is open, WireGuard carries all traffic by itself", async () => {
      const frames = await packetsOnCable(h3, PLAIN_VXLAN, async () => {
        await h3.exec(["iptables", "-D", ...BLOCKED]);
        await untilAnswers(lab, "https://shop.lan/");
      });
      assert.equal(frames, 0);
      await untilAnswers(lab, "http://h1:8080/");
      assert.equal(await leaks(lab, "h2", "http://h1:8080/"), 0);
      assert.equal(await problem(lab, "path-unencrypted"), undefined);
    });

    await t.step("turning it off blocks the public path again", async () => {
      const frames = await packetsOnCable(h3, PLAIN_VXLAN, async () => {
        await lab.fleet("h1", "network", "wireguard", "off", "--yes");
        await untilProblem(lab, "path-unencrypted", /^h3: .* -> fleet network wireguard on$/);
        await untilAnswers(lab, "https://vault.lan/");
        assert.equal(await answers(lab, "https://shop.lan/"), false);
      });
      assert.equal(frames, 0);
    });

    await t.step("a node that leaves keeps no receiver", async () => {
      assert.equal((await receiversOn(lab, "h3")).length, 1);
      await lab.fleet("h1", "service", "rm", "shop");
      await lab.fleet("h3", "leave");
      await lab.fleet("h1", "node", "rm", "--force", "h3");
      assert.deepEqual(await receiversOn(lab, "h3"), []);
    });

    await t.step(
      "the owner's own proxy reaches another machine only through WireGuard",
      async () => {
        await lab.fleet("h1", "network", "create", "--driver", "overlay", "front");
        await create(lab, "wiki", "h2", "--network", "front", ...SERVER);
        await create(lab, "caddy", "h1", "--network", "front", "-p", "8443:443", ...SILENT);
        const [proxy] = await lab.containers("caddy");
        const request =
          `printf 'GET /?${MARKER} HTTP/1.0\\r\\n\\r\\n' | busybox timeout 2 busybox nc $0 80`;
        const [task] = await lab.containers("wiki");
        const format = "{{.NetworkSettings.Networks.front.IPAddress}}";
        const address = (await h2.docker(["inspect", "-f", format, task!.id])).stdout.trim();
        const passes = async (): Promise<boolean> =>
          /200 OK/.test(
            (await h1.docker(["exec", proxy!.id, "sh", "-c", request, address])).stdout,
          );
        const waiting = () => until("the app answers its proxy", passes, 90_000, 250);
        assert.equal(await packetsOnCable(h2, withText(MARKER), waiting), 0);
      },
    );
  });
});
