/** Two public machines of the last release serve a domain in clear, and are upgraded one by one. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { packetsOnCable, PLAIN_VXLAN, withText } from "../support/cable.ts";
import { BINARY, withFleetLab } from "../support/fleet_lab.ts";
import { loadProxyImage } from "../support/proxy_image.ts";
import { LAST_RELEASE, releasedBinary } from "../support/released.ts";

const MARKER = "my-session-4711";
const SERVER = ["busybox:latest", "sh", "-c", "echo ok >/index.html; exec httpd -f -p 80 -h /"];

Deno.test("an upgrade encrypts the traffic of a running app, and loses no request", async () => {
  const binary = [await releasedBinary(LAST_RELEASE.commit)];
  await withFleetLab("encrypted-upgrade", 2, async (lab) => {
    const h1 = lab.host("h1");
    const h2 = lab.host("h2");
    await loadProxyImage(lab.lab.hosts);
    await h1.exec(["ip", "addr", "add", "203.0.113.1/24", "dev", "eth0"]);
    await h2.exec(["ip", "addr", "add", "203.0.113.2/24", "dev", "eth0"]);
    await lab.fleet("h1", "init", "--advertise-addr", "203.0.113.1");
    const token = (await lab.fleet("h1", "join-token", "-q", "worker")).trim();
    await lab.fleet(
      "h2",
      "join",
      "--token",
      token,
      "--advertise-addr",
      "203.0.113.2",
      "203.0.113.1",
    );
    const place = ["--constraint", "node.hostname==h2", "--domain", "vault.lan:80"];
    await lab.fleet(
      "h1",
      "service",
      "create",
      "--detach",
      "--no-resolve-image",
      ...place,
      ...SERVER,
    );
    const curl = ["curl", "-sk", "--noproxy", "*", "-m", "20", "-b", `session=${MARKER}`];
    const get = async (): Promise<string> =>
      (await h1.exec([...curl, "--connect-to", "::127.0.0.1:", "https://vault.lan/"])).stdout;
    await until("the domain answers", async () => await get() === "ok\n", 90_000, 250);
    assert.ok(await packetsOnCable(h2, withText(MARKER), get) > 0);

    const stop = new AbortController();
    const pages: string[] = [];
    const visitor = (async () => {
      while (!stop.signal.aborted) pages.push(await get());
    })();
    const moreRequests = async (): Promise<void> => {
      const count = pages.length + 20;
      await until("more requests", () => pages.length >= count);
    };
    try {
      for (const host of [h2, h1]) {
        host.signal("agent", "SIGKILL");
        await until("the old agent is gone", () => host.pid("agent") === undefined);
        await host.startAgent([BINARY]);
        await moreRequests();
      }
      await until(
        "the proxy uses the receiver",
        async () => {
          const { stdout } = await h1.exec(["conntrack", "-L", "-p", "tcp", "--dport", "53"]);
          return stdout.includes("ASSURED");
        },
        120_000,
        250,
      );
      await moreRequests();
      assert.equal(await packetsOnCable(h2, PLAIN_VXLAN, moreRequests), 0);
    } finally {
      stop.abort();
      await visitor;
    }
    assert.deepEqual(pages.filter((page) => page !== "ok\n"), []);
  }, { binary });
});
