import assert from "node:assert/strict";
import { fromRoot } from "@/scripts/run.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import { until } from "../../support/until.ts";
import { loadProxyImage } from "../support/proxy_image.ts";

const UPLOAD_BYTES = 2 ** 31 + 1;

Deno.test("gRPC, server-sent events and uploads of gigabytes reach another node's task", async (t) => {
  await withFleetLab("traffic", 2, async (lab) => {
    const host = lab.host("h1");
    await loadProxyImage(lab.lab.hosts);
    await lab.form();
    const server = ["chroot", "/host", Deno.execPath(), "run", "-A", "--no-config"];
    await lab.fleet(
      "h1",
      ...["run", "-d", "-r", "traffic", "--mount", "type=bind,source=/,target=/host"],
      ...["--constraint", "node.hostname==h2"],
      ...["--domain", "rpc.lan:50051,h2c", "--domain", "web.lan:8000", "busybox:latest"],
      ...[...server, fromRoot("tests/lab/support/web_traffic.ts")],
    );
    const root = `${host.layout.folder}/root.pem`;
    const open = (url: string, ...more: string[]) => {
      const to = `${new URL(url).hostname}:443:${host.address}`;
      return host.exec(["curl", "-sS", "--cacert", root, "--resolve", to, ...more, url], {
        timeoutMs: 600_000,
      });
    };
    const call = ["-m", "5", "-D", "-", "--http2", "-d", "call"];
    await until("the first answer", async () => {
      const certificate = await lab.try("h1", "domain", "root");
      await Deno.writeTextFile(root, certificate.stdout);
      return (await open("https://rpc.lan/a.B/C", ...call)).stdout.includes("called");
    });

    await t.step("gRPC keeps its trailers", async () => {
      const { stdout } = await open("https://rpc.lan/a.B/C", ...call);
      assert.match(stdout, /^HTTP\/2 200[^]*called[^]*grpc-status: 0/);
    });

    await t.step("an event arrives before its answer has ended", async () => {
      const { code, stdout } = await open("https://web.lan/events", "-N", "-m", "3");
      assert.deepEqual([code, stdout], [28, "data: first\n\n"]);
    });

    await t.step("an upload of 2 GiB arrives whole", async () => {
      const file = `${host.layout.folder}/large`;
      using large = await Deno.open(file, { write: true, create: true });
      await large.truncate(UPLOAD_BYTES);
      const { stdout, stderr } = await open("https://web.lan/file", "-T", file);
      assert.equal(stdout, `${UPLOAD_BYTES} bytes`, stderr);
    });
  });
});
