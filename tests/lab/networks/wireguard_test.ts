/** One public manager, and workers behind separate NAT routers. */
import assert from "node:assert/strict";
import type { TunnelState } from "@/src/model/networks/tunnel.ts";
import { until } from "../../support/until.ts";
import { BINARY, type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { doctorSays, followAdvice } from "../support/doctor_advice.ts";
import { loadProxyImage } from "../support/proxy_image.ts";
import { ownersRulesDecide } from "../support/tunnel_firewall.ts";

const BYTES = 300_000;
const STACK = `services:
  web:
    image: \${IMAGE}
    command: [sh, -c, "test -e /data/file || base64 /dev/urandom | head -c ${BYTES} >/data/file; exec httpd -f -p 8000 -h /data"]
    stop_signal: SIGKILL
    volumes: [data:/data]
    deploy:
      labels: { fleet.domain: "shop.lan:8000" }
      placement: { constraints: [node.hostname != h1] }
volumes:
  data:
`;

const stateOf = (lab: FleetLab, host: string) =>
  lab.get<Partial<TunnelState>>(host, "/fleet/self/wireguard");
const pathsAre = (lab: FleetLab, host: string, expected: string) =>
  until(
    `${host} has the paths ${expected}`,
    async () =>
      (await stateOf(lab, host)).Routes?.map(({ Path }) => Path).sort().join() === expected,
    90_000,
    250,
  );

async function join(lab: FleetLab, host: string, role = "worker"): Promise<string> {
  const token = (await lab.fleet("h1", "join-token", "-q", role)).trim();
  const { code, stderr } = await lab.try(
    host,
    "join",
    "--token",
    token,
    lab.lab.publicAddress("h1"),
  );
  assert.equal(code, 0, stderr);
  return stderr;
}

/** Steps that depend on each other. */
const stepsOf = (t: Deno.TestContext) => async (name: string, run: () => Promise<void>) =>
  assert.ok(await t.step(name, run));

Deno.test("workers behind separate NATs serve a stack, move a volume and change their address", async (t) => {
  const step = stepsOf(t);
  await withFleetLab("nats", 3, async (lab) => {
    const [h1, h2, h3] = [lab.host("h1"), lab.host("h2"), lab.host("h3")];
    const [root, stack] = [`${h1.layout.folder}/root.pem`, `${h1.layout.folder}/compose.yml`];
    await loadProxyImage(lab.lab.hosts);
    let file = "";
    const fetchAt = async (host: string) => {
      const to = ["--cacert", root, "--resolve", `shop.lan:443:${lab.host(host).address}`];
      return (await lab.host(host).exec(["curl", "-sfm", "5", ...to, "https://shop.lan/file"]))
        .stdout;
    };
    const servesAt = async (...hosts: string[]) => {
      for (const host of hosts) {
        await until(
          `HTTPS at ${host}`,
          async () => await fetchAt(host) === file,
          90_000,
          250,
        );
      }
    };

    await step("a join from behind NAT warns, and its advice cures a running stack", async () => {
      await lab.fleet("h1", "init", "--advertise-addr", h1.address);
      const advice = /behind NAT.* run fleet (.*)/.exec(await join(lab, "h2"))![1]!;
      await h1.docker(["tag", "busybox:latest", "shop:1"]);
      const pushed = await h1.exec([BINARY, "image", "push", "shop:1"]);
      assert.equal(pushed.code, 0, pushed.stderr);
      await Deno.writeTextFile(stack, STACK.replace("${IMAGE}", pushed.stdout.trim()));
      await lab.fleet("h1", "stack", "deploy", "-c", stack, "shop");
      await until("HTTPS on the task's own node", async () => {
        await Deno.writeTextFile(root, (await lab.try("h1", "domain", "root")).stdout);
        return (file = await fetchAt("h2")).length === BYTES;
      });
      const [task] = await lab.containers("shop_web");
      const found = await doctorSays(lab, "h1", 1, /broken: h2 is behind NAT/);
      assert.equal(found[0]!.fix, `fleet ${advice}`);
      await followAdvice(lab, found);
      await servesAt("h1");
      const mtus = ["exec", task!.id, "sh", "-c", "sort -u /sys/class/net/eth*/mtu"];
      await until(
        "the same container has a smaller MTU",
        async () => (await h2.docker(mtus)).stdout === "1370\n",
      );
    });

    await step("another worker joins by one command, and finds a direct path", async () => {
      assert.equal(await join(lab, "h3"), "");
      await servesAt("h3");
      await pathsAre(lab, "h3", "direct,direct");
    });

    await step("the path to a node stays while its agent is down", async () => {
      const count = "chain c { type filter hook input priority 0; tcp dport 23770 counter; };";
      await h3.exec(["nft", `table ip knocks { ${count} }`]);
      await h3.stop("agent");
      await until(
        "ten probes of its kernel",
        async () => /packets \d\d/.test((await h3.exec(["nft", "list table ip knocks"])).stdout),
        60_000,
        500,
      );
      await pathsAre(lab, "h2", "direct,direct");
      await h3.startAgent();
    });

    await step("containers cannot enter the tunnel", async () => {
      const ping = ["busybox", "ping", "-c1", "-W1", (await stateOf(lab, "h1")).Addr!];
      await until("the node's own ping", async () => (await h2.exec(ping)).code === 0);
      const [task] = await lab.containers("shop_web");
      assert.match((await h2.docker(["exec", task!.id, ...ping])).stdout, /100% packet loss/);
    });

    await step("after a new public address with strict NAT, the manager relays", async () => {
      const strict = "insert rule ip router outward oifname eth0 masquerade fully-random";
      await lab.lab.routerOf("h2")!.exec(["nft", strict]);
      await lab.lab.changeAddress("r1");
      for (const host of ["h2", "h3"]) await pathsAre(lab, host, "direct,relayed");
      await servesAt("h1", "h3");
      const address = ["node", "inspect", "--format", "{{.Status.Addr}}", "h2"];
      await until(
        "a new session",
        async () => (await lab.fleet("h1", ...address)).trim() === lab.lab.publicAddress("h2"),
        60_000,
        500,
      );
      assert.match(
        await lab.fleet("h1", "network", "wireguard", "status"),
        /h2 +h3 +relayed by h1/,
      );
      await doctorSays(lab, "h1", 0, /h2 -> h3: relayed by h1: names and full-size packets pass/);
    });

    await step("only the cluster's traffic passes the owner's rules", () => ownersRulesDecide(lab));

    await step("a volume and an image move through the relay", async () => {
      await lab.fleet("h1", "volume", "move", "shop_data", "h3");
      await lab.converged("shop_web", 1);
      assert.equal((await lab.containers("shop_web"))[0]?.host, "h3");
      await servesAt("h1", "h2");
      assert.match(await lab.fleet("h1", "doctor"), /ok +h2 -> h3: .*relayed by h1/);
    });

    await step("node rm ends the key, and leave removes the tunnel", async () => {
      const key = (await h2.exec(["wg", "show", "fl-wg", "public-key"])).stdout.trim();
      await lab.fleet("h1", "node", "rm", "--force", "h2");
      for (const host of [h1, h3]) {
        await until("the key is gone", async () => !(await host.exec(["wg"])).stdout.includes(key));
      }
      await lab.fleet("h2", "leave", "--force");
      const left = `ip link; nft list tables; iptables -S; ls ${h2.layout.dataDir}`;
      assert.doesNotMatch((await h2.exec(["sh", "-c", left])).stdout, /fl-wg|tunnel|wireguard/i);
    });

    await step("doctor names a closed port, and its advice opens it", async () => {
      await h1.exec(["iptables", "-I", "INPUT", "-p", "udp", "--dport", "4788", "-j", "DROP"]);
      await pathsAre(lab, "h3", "none");
      const { stdout } = await lab.try("h1", "doctor");
      const [, advice] = /WireGuard finds neither.*\n.*-> (iptables .*) on h1/.exec(stdout) ?? [];
      assert.ok(advice, stdout);
      await h1.exec(["sh", "-c", advice]);
      await servesAt("h1");
    });
  }, { routers: [{ kind: "nat", hosts: ["h2"] }, { kind: "nat", hosts: ["h3"] }] });
});

Deno.test("managers behind NAT keep the cluster through WireGuard", async (t) => {
  const step = stepsOf(t);
  await withFleetLab("nat-managers", 3, async (lab) => {
    const nodesAre = (host: string, expected: RegExp) =>
      until(
        `${host} lists ${expected}`,
        async () => {
          const format = "{{.Status}} {{.ManagerStatus}}";
          return expected.test((await lab.try(host, "node", "ls", "--format", format)).stdout);
        },
        90_000,
        500,
      );

    await step("they join, and neighbours use their LAN", async () => {
      await lab.form({ managers: 3, initArgs: ["--wireguard"] });
      await nodesAre("h1", /^(Ready (Leader|Reachable)\n){3}$/);
      await pathsAre(lab, "h3", "direct,lan");
      assert.match(await lab.fleet("h1", "doctor"), /every node reaches every manager/);
      const { stderr } = await lab.try("h1", "network", "wireguard", "off", "--yes");
      assert.match(stderr, /h1 reaches manager h[23] only through WireGuard/);
    });

    await step("the public manager boots, and finds a leader behind NAT", async () => {
      const h1 = lab.host("h1");
      await h1.crash();
      await nodesAre("h2", /\n\w+ Leader/);
      await h1.boot();
      await h1.startEngine();
      await h1.startAgent();
      await nodesAre("h1", /^Ready Reachable\n(Ready \w+\n){2}$/);
    });
  }, {
    routers: [{ kind: "one-to-one", hosts: ["h1"] }, { kind: "strict-nat", hosts: ["h2", "h3"] }],
  });
});
