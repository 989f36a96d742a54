/** A name server for a LAN on two machines that run systemd-resolved, and a flushed firewall. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { doctorSays, followAdvice } from "../support/doctor_advice.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import { composeService, udpServer } from "../support/healing.ts";
import { loadNetworkImage } from "../support/network_image.ts";

const TELLS_CLIENT = udpServer(53, 'join(".", unpack("x4C4", $from))');

Deno.test("a name server keeps its address and its port", async (t) => {
  await withFleetLab("port53", 2, async (lab) => {
    const [h1, h2] = [lab.host("h1"), lab.host("h2")];
    const near = (last: number) => h1.address.replace(/\d+$/, String(last));
    const [address, client] = [near(200), near(254)];
    const on = async (host: typeof h1, script: string) =>
      (await host.exec(["sh", "-c", script])).stdout;
    const file = `${h1.layout.folder}/compose.yaml`;
    const up = async (project: string, services: object, ...flags: string[]) => {
      await Deno.writeTextFile(file, JSON.stringify({ services }));
      return await lab.try("h1", "up", "-p", project, "-f", file, "--pull", "never", ...flags);
    };
    const pinned = (host: string) => ({ placement: { constraints: [`node.hostname==${host}`] } });
    const dns = (port: unknown, deploy: object = {}) => ({
      dns: composeService(TELLS_CLIENT, {
        ports: [port],
        deploy: { labels: { "fleet.source": "node-local" }, ...deploy },
      }),
    });
    const seesClient = () =>
      until("the name server sees its client", async () => {
        const socket = Deno.listenDatagram({ transport: "udp", hostname: client, port: 0 });
        const timer = setTimeout(() => socket.close(), 500);
        await socket.send(new Uint8Array(1), { transport: "udp", hostname: address, port: 53 });
        const [bytes, from] = await socket.receive().catch(() => []);
        if (!bytes) return false;
        clearTimeout(timer);
        socket.close();
        const isFromAddress = from?.transport === "udp" && from.hostname === address;
        return isFromAddress && new TextDecoder().decode(bytes) === client;
      });
    await Promise.all([lab.form(), loadNetworkImage([h1, h2])]);
    for (const host of [h1, h2]) {
      // Only its name and its socket matter.
      const stub = udpServer(53)[2]!.replace('""', 'pack("C4", 127, 0, 0, 53)');
      const start = 'cp "$(command -v perl)" /run/systemd-resolved; ' +
        'setsid -f /run/systemd-resolved -e "$0" >/dev/null 2>&1';
      await host.exec(["sh", "-c", start, stub]);
    }
    await lab.fleet("h1", "floating", "add", address);

    await t.step("port 53 beside systemd-resolved is refused with advice", async () => {
      for (
        const port of ["53:53/udp", { published: 53, target: 53, protocol: "udp", mode: "host" }]
      ) {
        const { code, stdout, stderr } = await up("hole", dns(port), "--wait-timeout", "15");
        assert.notEqual(code, 0);
        assert.match(stdout + stderr, /systemd-resolve.* floating address.* DNSStubListener=no/);
        await lab.fleet("h1", "stack", "rm", "hole");
      }
    });

    await t.step(
      "the advised port sees its clients, and the address follows the task",
      async () => {
        for (const host of ["h1", "h2"]) {
          const { stdout, stderr } = await up("adblock", dns(`${address}:53:53/udp`, pinned(host)));
          assert(stdout.includes(`${address}:53/udp`), stdout + stderr);
          await seesClient();
        }
      },
    );

    await t.step("up prints where mail arrives, and the doctor its conflict", async () => {
      const httpd = ["sh", "-c", "echo ok >/www/index.html; exec httpd -f -p 25 -h /www"];
      const mail = composeService(httpd, { ports: ["25:25"], deploy: pinned("h2") });
      await until(
        "the manager knows that the name server has drawn the address to h2",
        async () => {
          const [listed] = await lab.get<{ Holders: { Name: string }[] }[]>(
            "h1",
            "/fleet/floating",
          );
          return listed?.Holders.map(({ Name }) => Name).join() === "h2";
        },
      );
      const { stdout } = await up("post", { mail });
      assert(stdout.endsWith(`  mail  ${address}:25\n`), stdout);
      await until(
        "it answers there",
        async () => await on(h1, `curl -sm1 ${address}:25`) === "ok\n",
      );
      await lab.fleet("h1", "floating", "add", "--node", "h1", near(201));
      await doctorSays(lab, "h1", 0, /h1 holds it, and runs no task of post_mail/);
      await lab.fleet("h1", "floating", "add", "-d", near(201));
      await until("mail arrives", async () => await on(h1, `curl -sm1 ${near(201)}:25`) === "ok\n");
    });

    for (const flush of ["iptables -F", "iptables -t nat -F", "nft flush ruleset"]) {
      await t.step(`after ${flush}, ports return and the doctor names the restart`, async () => {
        await on(h2, flush);
        const found = await doctorSays(lab, "h1", 1, /h2: .* firewall rules are gone/);
        await seesClient();
        await until(
          "fleet's rules stand in",
          async () =>
            /-j FLEET-FORWARD|fl-\d+" ip saddr \S+ masquerade/.test(
              await on(h2, "iptables -S; nft list table ip fleet"),
            ),
        );
        await followAdvice(lab, found);
        await doctorSays(lab, "h1", 0, /h2: overlay networks work/);
        await seesClient();
        await until(
          "fleet's rules are gone",
          async () =>
            !/FLEET-FORWARD|ip saddr \S+ masquerade/.test(
              await on(h2, "iptables -S; nft list table ip fleet"),
            ),
        );
      });
    }

    await t.step("the name server fails over with its address", async () => {
      await up("adblock", dns(`${address}:53:53/udp`, { mode: "replicated", replicas: 2 }));
      await h2.crash();
      await seesClient();
    });
  });
});
