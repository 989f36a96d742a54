import assert from "node:assert/strict";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { until } from "../../support/until.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import { inContainer, outages, SITE } from "../support/outage.ts";
import { loadProxyImage } from "../support/proxy_image.ts";

Deno.test("a node serves on while its only manager is off", async (t) => {
  await withFleetLab("silent", 2, async (lab) => {
    const [h1, h2] = [lab.host("h1"), lab.host("h2")];
    await Promise.all([lab.form(), loadProxyImage([h1, h2])]);
    await lab.fleet("h1", "network", "create", "-d", "overlay", "back");
    await lab.fleet(
      ...["h1", "service", "create", "-d", "--no-resolve-image", "--name", "web"] as const,
      ...["--mode", "global", "--network", "back", "--publish", "8080:80"],
      ...["--domain", `${SITE}:80,http-only`, "--hostname", "{{.Node.Hostname}}", "busybox:latest"],
      ...["sh", "-c", "hostname >/index.html; exec httpd -f -p 80 -h /"],
    );
    await lab.converged("web", 2);
    const usesH1 = async () => {
      for (const port of [80, 8080]) {
        const curl = ["curl", "-s", "-m", "2", "-H", `Host: ${SITE}`, `${h2.address}:${port}`];
        await until(`h1 serves ${port}`, async () => (await h2.exec(curl)).stdout === "h1\n");
      }
    };
    await usesH1();
    const onH1 = async (script: string) => {
      const { code, stdout, stderr } = await h1.exec(["sh", "-ec", script]);
      assert.equal(code, 0, stderr);
      return stdout;
    };

    await t.step(
      "a peer without an agent stays in use, also with loss and without pings",
      async () => {
        const logged = (await h2.log("agent")).length;
        await h1.stop("agent", "SIGKILL");
        await lab.lab.impair("h1", { delayMs: 0, lossPercent: 2 });
        for (const protocol of ["tcp", "icmp"]) {
          await onH1(`iptables -I INPUT -p ${protocol} -j DROP; iptables -I INPUT -p icmp`);
          const probes = async () => parseInt(await onH1("iptables -nvxL INPUT 1"));
          await until("more probes than a silent peer misses", async () => await probes() > 6);
          await onH1("iptables -F INPUT");
        }
        await lab.lab.impair("h1", { delayMs: 0, lossPercent: 0 });
        assert.doesNotMatch((await h2.log("agent")).slice(logged), /is silent/);
      },
    );

    await t.step(
      "mesh, proxy, virtual address and names avoid a dead peer within 3 s",
      async () => {
        const { id } = (await lab.containers("web")).find(({ host }) => host === "h2")!;
        const targets = [`${h2.address}:8080`, `${h2.address}:80`, "web:80", "tasks.web:80"];
        const times = await outages({
          enter: await inContainer(h2, id),
          targets,
          strike: () => h1.link("down"),
          // The proxy would try a dead task again after 5 s.
          watchMs: 6_000,
        });
        console.log(targets.map((target, i) => `${target}: ${times[i]} ms`).join("\n"));
        assert(Math.max(...times) > 0 && Math.max(...times) < 3_000, `${times}`);
      },
    );

    await t.step("the peer is used again when it answers", async () => {
      await h1.link("up");
      await usesH1();
    });

    await t.step("a silent task on a living peer is avoided until it answers", async () => {
      const containers = await lab.containers("web");
      const on = (name: string) => containers.find(({ host }) => host === name)!.id;
      // Without h1's agent, a restarted container could not use the mesh's network.
      const inTask = await inContainer(h1, on("h1"));
      const setPolicy = (policy: string) => capture(inTask(["iptables", "-P", "INPUT", policy]));
      const times = await outages({
        enter: await inContainer(h2, on("h2")),
        targets: [`${h2.address}:8080`, `${h2.address}:80`, "web:80", "tasks.web:80"],
        strike: () => setPolicy("DROP"),
        watchMs: 6_000,
      });
      assert(Math.max(...times) > 0 && Math.max(...times) < 4_000, `${times}`);
      await setPolicy("ACCEPT");
      await usesH1();
    });
  });
});
