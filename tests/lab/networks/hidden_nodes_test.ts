/** Nodes that others reach only through NAT or a hub: the doctor says so, and its advice cures it. */
import assert from "node:assert/strict";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { until } from "../../support/until.ts";
import { doctorSays, followAdvice } from "../support/doctor_advice.ts";
import { type FleetLab, withFleetLab } from "../support/fleet_lab.ts";

const WAIT_MS = 90_000;
const VPN = "172.29.0";

/** Returns the warnings. */
async function join(lab: FleetLab, host: string, role: string, ...flags: string[]) {
  const token = (await lab.fleet("h1", "join-token", "-q", role)).trim();
  const address = lab.lab.publicAddress("h1");
  const { code, stderr } = await lab.try(host, "join", "--token", token, ...flags, address);
  assert.equal(code, 0, stderr);
  return stderr;
}

async function deploy(lab: FleetLab, tasks: number): Promise<void> {
  const flags = "-d -q --no-resolve-image --mode global --name web -p 8080:80";
  const command = "--hostname {{.Node.Hostname}} busybox:latest httpd -f -h /etc";
  await lab.fleet("h1", "service", "create", ...`${flags} ${command}`.split(" "));
  await lab.converged("web", tasks);
}

function serves(lab: FleetLab, task: string, at: string): Promise<unknown> {
  const curl = ["curl", "-sm2", `${lab.host(at).address}:8080/hostname`];
  const answers = async () => (await lab.host(at).exec(curl)).stdout === `${task}\n`;
  return until(`${task} serves at ${at}`, answers, WAIT_MS, 200);
}

Deno.test("a manager behind forwarded ports advertises its private address", () =>
  withFleetLab("forwarded", 2, async (lab) => {
    await lab.fleet("h1", "init");
    assert.match(await join(lab, "h2", "worker"), /manager seems to be behind NAT.*wireguard on/);
    await lab.host("h2").stop("agent");
    await lab.host("h2").startAgent();
    await deploy(lab, 2);
    await followAdvice(lab, await doctorSays(lab, "h1", 1, /broken: h1 is behind NAT/));
    await serves(lab, "h1", "h2");
    await doctorSays(lab, "h1", 0, /h2 -> h1: direct/);
  }, { routers: [{ kind: "one-to-one", hosts: ["h1"] }] }));

Deno.test("a manager joins from behind NAT", () =>
  withFleetLab("hidden", 3, async (lab) => {
    await lab.fleet("h1", "init");
    assert.match(await join(lab, "h2", "manager"), /behind NAT.*other managers.*wireguard on/);
    assert.equal(await join(lab, "h3", "worker"), "");
    await deploy(lab, 3);
    await doctorSays(lab, "h2", 1, /has not received the cluster's state/);
    await followAdvice(
      lab,
      await doctorSays(lab, "h1", 1, /reach manager h2 .*; it is behind NAT/),
    );
    await serves(lab, "h2", "h3");
    await doctorSays(lab, "h2", 0, /2 managers, 2 reachable/);
    await doctorSays(lab, "h3", 0, /it reaches every manager/);
  }, { routers: [{ kind: "nat", hosts: ["h2"] }] }));

Deno.test("a node is the hub of its owner's VPN", () =>
  withFleetLab("hub", 3, async (lab) => {
    const keys = await Promise.all(lab.lab.hosts.map(() => must(["wg", "genkey"])));
    const [hub, ...spokes] = await Promise.all(
      keys.map(async (stdin) => (await must(["wg", "pubkey"], { stdin })).trim()),
    );
    const toSpokes = spokes.map((key, i) => `peer ${key} allowed-ips ${VPN}.${i + 2}`).join(" ");
    const endpoint = `${lab.host("h1").address}:51820`;
    const toHub = `peer ${hub} endpoint ${endpoint} persistent-keepalive 5 allowed-ips ${VPN}.0/24`;
    for (const [i, host] of lab.lab.hosts.entries()) {
      // The engine sets this policy wherever it has to turn forwarding on.
      const script = `iptables -P FORWARD DROP
        ip link add wg0 type wireguard || setsid -w wireguard-go wg0
        wg set wg0 private-key /dev/stdin listen-port 51820 ${i === 0 ? toSpokes : toHub}
        ip addr add ${VPN}.${i + 1}/24 dev wg0
        ip link set wg0 mtu 1420 up`;
      const { code, stderr } = await host.exec(["sh", "-ec", script], { stdin: keys[i]! });
      assert.equal(code, 0, stderr);
    }
    const flags = ["--advertise-addr", "eth0", "--data-path-addr", "wg0"];
    await lab.fleet("h1", "init", ...flags);
    for (const host of ["h2", "h3"]) assert.equal(await join(lab, host, "worker", ...flags), "");
    await deploy(lab, 3);
    await followAdvice(lab, await doctorSays(lab, "h1", 1, /h2 -> h3: broken: both reach h1/));
    await serves(lab, "h3", "h2");
    await doctorSays(lab, "h1", 0, /h2 -> h3: .*full-size packets pass/);
  }, { routers: [{ kind: "nat", hosts: ["h2"] }, { kind: "nat", hosts: ["h3"] }] }));
