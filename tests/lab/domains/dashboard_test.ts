import assert from "node:assert/strict";
import type { DashboardStatus } from "@/src/model/cluster/dashboard.ts";
import { until } from "../../support/until.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import { loadProxyImage } from "../support/proxy_image.ts";

Deno.test("fleet ui enable serves the dashboard on all managers", async (t) => {
  await withFleetLab("uienable", 2, async (lab) => {
    const [h1, h2] = [lab.host("h1"), lab.host("h2")];
    const fleet = async (...args: string[]) => (await lab.fleet("h1", ...args)).trim();
    await fleet("init", "--advertise-addr", h1.address);
    await lab.fleet(
      "h2",
      "join",
      "--token",
      await fleet("join-token", "-q", "worker"),
      `${h1.address}:2377`,
    );
    const root = `${h1.layout.folder}/root.pem`;
    const curl = (...args: string[]) =>
      h1.exec([
        "curl",
        "-sS",
        "-m",
        "10",
        "--noproxy",
        "*",
        "--cacert",
        root,
        "--resolve",
        `fleet.lan:443:${h2.address}`,
        ...args,
      ]);
    const serves = async (host: string) => (await curl("-f", `https://${host}/alive`)).code === 0;
    const logIn = async (link: string) => {
      const { origin, hash } = new URL(link);
      const body = JSON.stringify({ link: hash.slice("#link=".length) });
      const { stdout, stderr } = await curl(
        "-H",
        `Origin: ${origin}`,
        "-d",
        body,
        `${origin}/session`,
      );
      return stdout + stderr;
    };
    const status = async () =>
      JSON.parse(await fleet("ui", "status", "--format", "json")) as DashboardStatus;

    await t.step(
      "only the printed link logs in, once, with the cluster's certificate",
      async () => {
        assert.match((await lab.try("h1", "ui")).stderr, /turn it on with fleet ui enable/);
        const link = await fleet("ui", "enable", "-q");
        await Deno.writeTextFile(root, await fleet("domain", "root"));
        assert.match((await curl(`https://${h1.address}:2380/api/nodes`)).stdout, /not logged in/);
        assert.match(await logIn(link), /"role":"operator"/);
        assert.match(await logIn(link), /used already/);
        assert.equal(await serves(`${h2.address}:2380`), false);
      },
    );

    await t.step("a restart keeps the certificate", async () => {
      const before = await status();
      await h1.stop("agent");
      await h1.startAgent();
      await until("the dashboard", () => serves(`${h1.address}:2380`));
      assert.deepEqual(await status(), before);
    });

    await t.step(
      "a promoted node serves the domain, and takes another manager's link",
      async () => {
        await loadProxyImage([h1, h2]);
        await fleet("ui", "enable", "--domain", "fleet.lan");
        await until(
          "the worker's proxy",
          async () =>
            /No service/.test((await curl("-H", "Host: fleet.lan", `http://${h2.address}`)).stdout),
        );
        assert.equal(await serves("fleet.lan"), false);
        await fleet("promote", "h2");
        await until("the domain", () => serves("fleet.lan"));
        assert.ok(await serves(`${h2.address}:2380`));
        const link = await fleet("ui", "--read-only", "-q");
        assert.match(link, /^https:\/\/fleet\.lan\/#link=/);
        assert.match(await logIn(link), /"role":"read-only"/);
        assert.match(await logIn(link), /used already/);
      },
    );

    await t.step("the domain refuses all but its allowed addresses", async () => {
      await fleet("ui", "enable", "--domain", "fleet.lan,allow=203.0.113.7");
      const said = async () => (await curl("https://fleet.lan/alive")).stdout;
      await until("the refusal", async () => (await said()).includes(`${h1.address} may not open`));
      await fleet("ui", "enable", "--domain", `fleet.lan,allow=${h1.address}`);
      await until("the domain", () => serves("fleet.lan"));
    });

    await t.step(
      "over HTTP/2, a body of 8 MiB arrives, and a larger one gets a message",
      async () => {
        await fleet("user", "add", "-q", "--role", "administrator", "ann");
        const token = await fleet("user", "token", "create", "ann");
        const file = `${h1.layout.folder}/body.json`;
        for (const origin of [`${h1.address}:2380`, "fleet.lan"]) {
          const send = async (bytes: number) => {
            const body = JSON.stringify({ Name: `c${origin.length}`, Data: "eA==" });
            await Deno.writeTextFile(file, body.padEnd(bytes));
            const { stdout, stderr } = await curl(
              ...[
                "--http2",
                "-w",
                " %{http_code} over %{http_version}",
                "--data-binary",
                `@${file}`,
              ],
              ...["-H", `Authorization: Bearer ${token}`, "-H", "Content-Type: application/json"],
              `https://${origin}/api/configs/create`,
            );
            return `${origin}: ${stdout}${stderr}`;
          };
          assert.match(await send(8 << 20), / 201 over 2$/);
          assert.match(await send(20 << 20), /longer than 8388608 bytes.*\s4\d\d over 2$/s);
        }
      },
    );

    await t.step("demotion and disable close the port", async () => {
      const isClosed = async (host: string) => (await curl(`https://${host}:2380/`)).code === 7;
      await fleet("node", "demote", "h2");
      await until("the worker's closed port", () => isClosed(h2.address));
      assert.match(await fleet("ui", "disable"), /is disabled/);
      assert.ok(await isClosed(h1.address));
    });
  });
});
