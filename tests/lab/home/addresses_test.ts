/** `fleet up` prints an address as a link only if it is served. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { loadProxyImage } from "../support/proxy_image.ts";

const cwd = `${PROJECTS}/shop`;
const web = {
  image: "busybox:latest",
  command: ["sh", "-c", "echo shop >/tmp/index.html; exec httpd -f -h /tmp"],
  ...{ restart: "unless-stopped", stop_grace_period: "1s" },
  "ports": ["8081:80", "8082:8080"],
  "x-domains": ["shop.lan:80"],
};
const TAKEN = /nginx \(pid \d+\) has port 80 on node h1: stop it/;

Deno.test("beside a web server on port 80, fleet up and doctor name that program", async () => {
  await withHomeServer("addresses", { parts: ["web server"] }, async (server) => {
    await server.form();
    await loadProxyImage(server.lab.lab.hosts);
    const host = server.host("h1");
    await host.writeProject(cwd, { services: { web } });
    /** A busy machine can take longer than `fleet up` waits, and it then says "not yet". */
    const upUntil = async (...expected: RegExp[]) => {
      let said = "";
      await until(`fleet up says ${expected}`, async () => {
        said = await host.sh("fleet up", { cwd });
        return expected.every((one) => one.test(said));
      }, 180_000);
      return said;
    };

    const said = await upUntil(TAKEN, /web +http:\/\/[\d.]+:8081\n/);
    assert.match(said, /web +shop\.lan is not served: the proxy does not start: nginx/);
    assert.match(said, /:8082 is not served yet: nothing listens on port 8080 .* only on 80:/);
    assert.doesNotMatch(said, /https:|http:\S+8082/);
    assert.match((await host.try("fleet doctor --quiet")).stdout, TAKEN);

    await host.sh("kill $(cat /run/nginx/pid)");
    await upUntil(/web +https:\/\/shop\.lan\n/);
    const visit = "curl -fsSk --resolve shop.lan:443:127.0.0.1 https://shop.lan/";
    assert.equal(await host.sh(visit), "shop\n");
  });
});
