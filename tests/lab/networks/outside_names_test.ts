/** Names work as under Docker: beside a name server on port 53, through a VPN, and on a slow disk. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { App } from "../support/home_server/apps.ts";
import { reboot, slowFsyncs } from "../support/home_server/events.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService, loadToolsImage, TOOLS_IMAGE } from "../support/home_server/images.ts";
import { nameServer, plugIn, ROUTER } from "../support/home_server/other_machine.ts";

/** The numbers of fsync and fdatasync on x86-64 and on arm64. */
const IN_FSYNC = Deno.build.arch === "x86_64" ? /^7[45] / : /^8[23] /;
const OUTSIDE = "192.0.2.1";
const INSIDE = "192.0.2.2";
const knows = (address: string): string => nameServer({ "which.test": address });

/** A command that asks once, and prints the last address of the answer. */
function ask(name: string, transport = "udp", server = "127.0.0.11"): string {
  return `perl -MIO::Socket::INET -e 'alarm 20; ($name, $proto, $server) = @ARGV;
    $s = IO::Socket::INET->new(PeerAddr => "$server:53", Proto => $proto) or die $!;
    $q = pack("n6 (C/a)*", 1, 256, 1, 0, 0, 0, split(/\\./, $name), "") . pack("n2", 1, 1);
    $s->send($proto eq "tcp" ? pack("n/a", $q) : $q); $s->recv($a, 999);
    $a = unpack("n/a", $a) if $proto eq "tcp";
    print join(".", unpack("C4", substr($a, -4))), "\\n" if unpack("x6 n", $a)
  ' ${name} ${transport} ${server}`;
}

Deno.test("names work as under Docker", async (t) => {
  await withHomeServer("outside-names", {}, async (server) => {
    const host = server.host("h1");
    const { folder } = host.labHost.layout;
    const pidOf = (name: string): string =>
      `$(docker inspect -f '{{.State.Pid}}' $(docker ps -qf name=${name.replace("_", ".")}))`;
    const inside = (name: string): string => `nsenter -t ${pidOf(name)} -n`;
    const gets = (container: string, name: string, address: RegExp | string, transport = "udp") =>
      until(
        `${container} gets ${address} for ${name} ${transport}`,
        async () => {
          const { stdout } = await host.try(`${inside(container)} ${ask(name, transport)}`);
          return new RegExp(address).test(stdout);
        },
        60_000,
        250,
      );
    const hasNames = async (outside: string): Promise<void> => {
      for (const transport of ["udp", "tcp"]) {
        await gets("shop_web", "shop_db", /^10\./, transport);
        await gets("shop_web", "which.test", outside, transport);
      }
    };
    const up = async (name: string, services: object, command = "fleet up"): Promise<void> => {
      await host.writeProject(`${PROJECTS}/${name}`, { services });
      await host.sh(command, { cwd: `${PROJECTS}/${name}` });
    };
    const dnsmasq = (address: string, more: object): object => ({
      image: TOOLS_IMAGE,
      command: [
        ...["sh", "-ec"],
        "echo root:x:0:0::/:/bin/sh >/etc/passwd; echo root:x:0: >/etc/group; " +
        `exec ${knows(address)} -k`,
      ],
      ...more,
    });
    const startHosts = knows(OUTSIDE).replace("--pid-file=", "--pid-file=/run/dnsmasq.pid");
    const stopHosts = async (): Promise<void> => {
      await host.sh("kill $(cat /run/dnsmasq.pid)");
      await until("port 53 is free", async () => await host.sh("ss -Hlntu sport = :53") === "");
    };
    await Promise.all([server.form(), loadToolsImage(host)]);

    await t.step("the host's name server starts first", async () => {
      await host.sh(startHosts);
      await up("shop", { web: idleService(), db: idleService() });
      await hasNames(OUTSIDE);
    });

    await t.step("it starts second, and a gateway in dns leads to it", async () => {
      await stopHosts();
      await host.sh(startHosts);
      await hasNames(OUTSIDE);
      const format = "{{range .IPAM.Config}}{{.Gateway}}{{end}}";
      const gateway = await host.sh(`docker network inspect -f '${format}' shop_default`);
      const near = { ...idleService(), dns: gateway.trim() };
      await up("shop", { web: idleService(), db: idleService(), near });
      await gets("shop_near", "which.test", OUTSIDE);
      await stopHosts();
    });

    for (
      const [name, command, down] of [
        ["hole", "docker compose up -d", "docker compose down -t 0"],
        ["guard", "fleet up", "fleet down"],
      ] as const
    ) {
      await t.step(`${command} publishes port 53`, async () => {
        const ports = ["53:53", "53:53/udp"];
        await up(name, { dns: dnsmasq(OUTSIDE, { ports }) }, command);
        await hasNames(OUTSIDE);
        await host.sh(down, { cwd: `${PROJECTS}/${name}` });
      });
    }

    await t.step("dns: 127.0.0.1 is the container, also for a member of its network", async () => {
      const member = { ...idleService(), network_mode: "service:own" };
      await up("local", { own: dnsmasq(INSIDE, { dns: "127.0.0.1" }), member });
      await gets("local_member", "which.test", INSIDE);
      // The engine would hide a failure of fleet, because it asks the container's servers next.
      const gateway = `$(${inside("local_member")} ip route show default | cut -d' ' -f3)`;
      for (const transport of ["udp", "tcp"]) {
        const script = `${inside("local_member")} ${ask("which.test", transport, gateway)}`;
        assert.equal(await host.sh(script), `${INSIDE}\n`);
      }
    });

    await t.step("a VPN's look-ups take its tunnel, also behind a kill switch", async () => {
      const app = await App.install(host, "gluetun");
      await host.sh("fleet policy set --devices; fleet up", { cwd: app.folder });
      await app.untilServes("first");
      await host.sh(`${inside("gluetun_vpn")} nft 'add table ip own
        add chain ip own out { type filter hook output priority 0; }
        add rule ip own out oifname "eth*" udp dport != 51820 drop'`);
      await gets("gluetun_client", "tracker.test", /^10\.64\./);
      await host.sh("fleet down", { cwd: app.folder });
    });

    await t.step("systemd-resolved's stub is asked, and not the servers behind it", async () => {
      await host.sh(`${startHosts} --bind-interfaces --listen-address=127.0.0.53
        mkdir -p /run/systemd/resolve; echo nameserver 127.0.0.99 >/run/systemd/resolve/resolv.conf
        echo nameserver 127.0.0.53 >/etc/resolv.conf`);
      await hasNames(OUTSIDE);
      await stopHosts();
    });

    await t.step("the host's servers are asked by the way that this engine takes", async () => {
      await host.atEveryStart("neighbours", `${plugIn(ROUTER)}\nthere ${knows(OUTSIDE)}`);
      await host.sh(`echo nameserver ${ROUTER.address} >/etc/resolv.conf`);
      await hasNames(OUTSIDE);
      await up("plain", { own: dnsmasq(INSIDE, {}) }, "docker compose up -d");
      await up("own", { own: dnsmasq(INSIDE, {}) });
      for (const name of ["plain.own", "own_own"]) {
        await host.sh(`${inside(name)} ip address add ${ROUTER.address} dev lo`);
      }
      await gets("plain.own", "which.test", /^192\.0\.2\./);
      const underDocker = await host.sh(`${inside("plain.own")} ${ask("which.test")}`);
      await gets("own_own", "which.test", underDocker);
    });

    await t.step("names are answered while the agent waits for the disk", async () => {
      const [web, agent] = [
        await host.sh(`echo ${pidOf("shop_web")}`),
        `$(cat ${folder}/agent.pid)`,
      ];
      const waits = async () => IN_FSYNC.test(await host.sh(`cat /proc/${agent}/syscall`));
      const end = await slowFsyncs(host, 600_000);
      const write = host.try("fleet node update --label-add slow=disk h1");
      try {
        await until("the agent waits for the disk", waits);
        const script = ["shop_db", "which.test"]
          .map((name) => `nsenter -t ${web.trim()} -n ${ask(name)}`).join("\n");
        assert.match(await host.sh(script), new RegExp(`^10\\..*\n${OUTSIDE}\n$`));
        assert(await waits());
      } finally {
        await end();
        await write;
      }
    });
  });
});

Deno.test("dns in daemon.json applies, also after a reboot with dnsmasq first", async () => {
  await withHomeServer("engine-dns", { parts: ["engine dns", "name server"] }, async (server) => {
    const [host, cwd] = [server.host("h1"), `${PROJECTS}/shop`];
    await server.form();
    await host.writeProject(cwd, { services: { web: idleService(), db: idleService() } });
    await host.sh("fleet up", { cwd });
    const lookUps = ["db", "router.lan"].map((name) => `nslookup -type=a ${name}.`).join(" && ");
    const script = `fleet exec shop_web -- sh -c '${lookUps}' </dev/null`;
    await host.sh(script);
    await reboot(host);
    await until("names work again", async () => (await host.try(script)).code === 0, 60_000, 500);
  });
});
