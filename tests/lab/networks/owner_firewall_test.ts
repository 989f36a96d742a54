/**
 * Who gets in from outside the private ranges, and whom a task sees, beside a plain container. The
 * cluster begins with 0.4.0, which passed the owner's rules and hid the clients of host ports.
 */
import assert from "node:assert/strict";
import { testEngines } from "@/scripts/fetch_engine.ts";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { FRIEND, loading, OWNER_RULES, STRANGER, visit } from "../../support/owner_rules.ts";
import { until } from "../../support/until.ts";
import { BINARY, type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { loadProxyImage } from "../support/proxy_image.ts";
import { releasedBinary } from "../support/released.ts";

const SERVE = "mkdir -p /cgi-bin; printf '#!/bin/sh\\necho; echo $REMOTE_ADDR' >/cgi-bin/who; " +
  "chmod +x /cgi-bin/who; exec httpd -f -p 80 -h /";
const [PLAIN, MESH, PRESERVE, RANGE] = [8099, 8080, 8083, 7080];
/** Tasks with no, one and two networks of their own, and one with an internal network. */
const HOST_PORTS = [8081, 8085, 8088, 8090];
const NODE_LOCAL = [8082, 8086, 8089];
const MASQUERADED = [MESH, 8084, 8087];

const APP = 8097;
const OWN_TABLE = `table inet own {
  chain guard {
    type filter hook forward priority -5
    iifname "eth0" ip saddr != ${FRIEND} tcp dport 80 drop
  }
}`;

const publish = (port: number, more = "") => ["-p", `published=${port},target=80${more}`];
const kinds = (i: number) => [
  ...publish(MASQUERADED[i]!),
  ...publish(HOST_PORTS[i]!, ",mode=host"),
  ...publish(NODE_LOCAL[i]!, ",source=node-local"),
];
const SERVICES = {
  none: [...kinds(0), ...publish(PRESERVE, ",source=preserve"), "-p", "7070-7090:70-90"],
  one: [...kinds(1), "--network", "back", "--domain", "shop.lan:80,http-only"],
  two: [...kinds(2), "--network", "back", "--network", "web"],
  off: [...publish(HOST_PORTS[3]!, ",mode=host"), "--network", "web", "--network", "closed"],
};

Deno.test("the owner's firewall decides first, and host ports show their clients", async (t) => {
  const options = {
    binary: [await releasedBinary("89a5b0b")],
    engines: await testEngines(["sid", "bookworm"]),
    engineSettings: { "live-restore": true },
  };
  await withFleetLab("firewall", 2, (lab) => walk(t, lab), options);
});

async function walk(t: Deno.TestContext, lab: FleetLab): Promise<void> {
  const { hosts, layout } = lab.lab;
  const [h1, h2] = [lab.host("h1"), lab.host("h2")];
  const on = async (host: LabHost, script: string) => {
    const { code, stdout, stderr } = await host.exec(["sh", "-ec", script]);
    assert.equal(code, 0, stderr);
    return stdout;
  };
  const onAll = (script: string) => Promise.all(hosts.map((host) => on(host, script)));
  const outside = async (script: string) =>
    (await must(["ip", "netns", "exec", layout.switchNamespace, "sh", "-c", script])).trim();
  const placesOf = (...ports: number[]) =>
    ports.flatMap((port) => [`203.0.113.1:${port}`, `203.0.113.2:${port}`]);
  const seen = (client: string, places: string[], seconds = 20) =>
    Promise.all(places.map((place) => outside(visit(client, place, seconds))));
  const open = async (client: string, places: string[], seconds = 1) => {
    const answers = await seen(client, places, seconds);
    return places.filter((_, i) => answers[i] !== "");
  };
  const become = (client: string, places: string[], wanted: string[]) =>
    until("the ports", async () => `${await open(client, places, 2)}` === `${wanted}`)
      .catch(async () => assert.deepEqual(await open(client, places), wanted));
  const all = placesOf(PLAIN, MESH, PRESERVE, HOST_PORTS[1]!, NODE_LOCAL[1]!);
  const onlyFriendGetsIn = async (places = all) => {
    assert.deepEqual(await open(FRIEND, places, 20), places);
    assert.deepEqual(await open(STRANGER, places), []);
  };
  /** Without the receivers of domains, which the upgrade adds. */
  const containers = () =>
    Promise.all(hosts.map(async (host) => {
      const { stdout } = await host.docker(["ps", "--format", "{{.ID}} {{.Names}}"]);
      return stdout.split("\n").filter((line) => !line.includes(" fleet-receiver-"));
    }));

  await outside(`ip addr add ${STRANGER}/24 dev br0; ip addr add ${FRIEND}/24 dev br0
    for n in 9 10; do ip addr add 2001:db8::$n/64 dev br0 nodad; done`);
  await Promise.all([lab.form(), loadProxyImage(hosts), onAll(loading(OWNER_RULES.bans))]);
  for (const [i, host] of hosts.entries()) {
    await on(host, `ip addr add 203.0.113.${i + 1}/24 dev eth0`);
    await host.docker([
      "run",
      "-d",
      "--name=plain",
      "-p",
      `${PLAIN}:80`,
      "busybox",
      "sh",
      "-c",
      SERVE,
    ]);
  }
  for (const { name } of hosts) {
    await lab.fleet("h1", "node", "update", "--label-add", "fleet.mesh=all", name);
  }
  await on(h1, "ip addr add 2001:db8::1/64 dev eth0 nodad");
  for (const name of ["back", "web"]) {
    await lab.docker("h1", "network", "create", "-d", "overlay", name);
  }
  await lab.docker("h1", "network", "create", "-d", "overlay", "--internal", "closed");
  for (const [name, flags] of Object.entries(SERVICES)) {
    await lab.fleet(
      ...[
        "h1",
        "service",
        "create",
        "-d",
        "--no-resolve-image",
        "--mode=global",
        "--name",
        name,
      ] as const,
      ...[...flags, "busybox:latest", "sh", "-c", SERVE],
    );
  }
  for (const name of [...Object.keys(SERVICES), "fleet-proxy"]) await lab.converged(name, 2);

  await t.step("an upgrade from 0.4.0 closes the port, and replaces no container", async () => {
    await become(STRANGER, placesOf(PLAIN, MESH), placesOf(MESH));
    assert.match((await seen(FRIEND, placesOf(HOST_PORTS[1]!)))[0]!, /^10\./);
    const before = await containers();
    for (const host of hosts) {
      await host.stop("agent");
      await host.startAgent([BINARY]);
    }
    await become(STRANGER, all, []);
    await onlyFriendGetsIn([...all, ...placesOf(RANGE)]);
    assert.doesNotMatch(`${await onAll("iptables -S DOCKER-USER")}`, /fl-/);
    assert.deepEqual(await containers(), before);
  });

  await t.step("a task sees the client at each port that promises it", async () => {
    for (const port of [PLAIN, PRESERVE, ...HOST_PORTS, ...NODE_LOCAL]) {
      assert.deepEqual(await seen(FRIEND, placesOf(port)), [FRIEND, FRIEND], `port ${port}`);
    }
    for (const one of await seen(FRIEND, placesOf(...MASQUERADED, RANGE))) {
      assert.match(one, /^10\./);
    }
  });

  await t.step("a ban holds for the proxy of domains, and over IPv6", async () => {
    await onlyFriendGetsIn(placesOf(80));
    const six = [`[2001:db8::1]:${MESH}`];
    await become("2001:db8::9", six, six);
    await on(h1, "ip6tables -I DOCKER-USER -s 2001:db8::9 -j DROP");
    await become("2001:db8::9", six, []);
    assert.deepEqual(await open("2001:db8::10", six, 20), six);
  });

  for (const [name, rules] of Object.entries(OWNER_RULES)) {
    await t.step(`rules that come after fleet's decide at once: ${name}`, async () => {
      await onAll(loading(rules));
      await onlyFriendGetsIn();
    });
  }

  await t.step("the rules of an app's machine hold on a machine that has none", async () => {
    const folder = `${h1.layout.folder}/app`;
    const command = JSON.stringify(["sh", "-c", SERVE.replace("$", "$$$$")]);
    await Deno.mkdir(folder);
    await Deno.writeTextFile(
      `${folder}/compose.yaml`,
      `services: { web: { image: "busybox:latest", pull_policy: never, stop_signal: SIGKILL,
        command: ${command}, ports: ["${APP}:80"] } }`,
    );
    await on(h2, loading([]));
    await lab.fleet("h1", "up", "--yes", "-f", `${folder}/compose.yaml`);
    const places = [`203.0.113.2:${APP}`, `203.0.113.2:${MESH}`];
    await become(FRIEND, places, places);
    assert.deepEqual(await open(STRANGER, places), []);
    const isBlocked = async (client: string): Promise<boolean> => {
      const page = `curl -s -m 5 --interface ${client} -H 'Host: shop.lan' http://203.0.113.2/`;
      return (await outside(page)).includes("The firewall of this app's machine");
    };
    await until("the refusal at the domain", () => isBlocked(STRANGER));
    assert.ok(!await isBlocked(FRIEND));
    await on(h1, loading([]));
    await become(STRANGER, places, places);

    await on(h1, `nft -f - <<'END'\n${OWN_TABLE}\nEND`);
    await become(STRANGER, places, []);
    await lab.fleet("h1", "node", "drain", "--wait", "h1");
    await become(FRIEND, places, places);
    assert.deepEqual(await open(STRANGER, places.slice(0, 1)), [], "away from its machine");

    await lab.fleet("h1", "stack", "rm", "app");
    await lab.fleet("h1", "node", "update", "--availability", "active", "h1");
    await on(h1, "nft delete table inet own");
    await onAll(loading(OWNER_RULES.allowList));
    for (const name of Object.keys(SERVICES)) await lab.converged(name, 2);
  });

  await t.step("they hold after the engine has put its own rules on top", async () => {
    await Promise.all(hosts.map(async (host) => {
      await host.stop("dockerd");
      await host.startEngine();
      await host.docker(["network", "create", "later"]);
      const ask = ["timeout", "30", "wget", "-qO-", `http://${host.address}:${MESH}/cgi-bin/who`];
      const { stdout } = await host.docker(["run", "--rm", "--network=later", "busybox", ...ask]);
      assert.match(stdout, /10\./, `from a container on ${host.name}`);
    }));
    await onlyFriendGetsIn();
  });

  await t.step("the doctor and the plan name the ports that a rule misses", async () => {
    const found = async () =>
      (await lab.get<{ Problems: unknown[] }>("h1", "/fleet/doctor/firewalls")).Problems;
    assert.deepEqual(await found(), []);
    await on(h2, loading(["-A DOCKER-USER -i eth0 -o docker0 -j DROP"]));
    const file = 'services: { web: { image: "busybox:latest", ports: ["8098:80"] } }';
    const plan = await lab.tryWith("h1", ["stack", "deploy", "--dry-run", "-c", "-", "new"], file);
    const doctor = await lab.try("h1", "doctor");
    for (
      const [text, port] of [[plan.stdout + plan.stderr, 8098], [doctor.stdout, MESH]] as const
    ) {
      assert.match(
        text,
        RegExp(`h2: the firewall rule ".* -o docker0 .*another network.* ${port}/tcp`),
      );
      assert.doesNotMatch(text, /lets everybody reach/);
    }
  });

  await t.step("a node that leaves keeps only the rules of others", async () => {
    await lab.fleet("h1", "leave", "--force", "--yes");
    await until(
      "no rule",
      async () => !/ctstate DNAT|ctdir|fleet/.test(await on(h1, "iptables -S; ip6tables -S")),
    );
    assert.match(await on(h1, "iptables -S DOCKER-USER"), /-i eth0 -j DROP/);
  });
}
