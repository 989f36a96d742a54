import assert from "node:assert/strict";
import type { TunnelState } from "@/src/model/networks/tunnel.ts";
import { until } from "../../support/until.ts";
import { doctorSays, followAdvice } from "./doctor_advice.ts";
import type { FleetLab } from "./fleet_lab.ts";

/** A default-deny firewall that rejects all from the tunnel, even answers. */
const FIREWALL = "iptables -A INPUT ! -s 198.19.0.0/23 -j ACCEPT; iptables -P INPUT DROP; " +
  "iptables -A INPUT -i lo -j ACCEPT; iptables -A INPUT -j REJECT --reject-with icmp-host-prohibited";

/**
 * Tests the owner's rules in a lab where h1 relays between h2 and h3. The firewalls stay for later
 * steps, and so does a program at the volumes' port of h2.
 */
export async function ownersRulesDecide(lab: FleetLab): Promise<void> {
  const sh = async (host: string, script: string): Promise<string> => {
    const { code, stdout, stderr } = await lab.host(host).exec(["sh", "-ec", script]);
    assert.equal(code, 0, `${script}: ${stderr}`);
    return stdout;
  };
  const { Addr } = await lab.get<TunnelState>("h2", "/fleet/self/wireguard");
  const connect = (port: number): Promise<string> =>
    sh("h1", `busybox nc -w 3 ${Addr} ${port} </dev/null 2>&1 && echo open || true`);
  await sh("h2", "busybox httpd -p 7946 -h /var/tmp >/dev/null 2>&1");
  assert.match(await connect(7946), /open/);
  for (const { name } of lab.lab.hosts) await sh(name, FIREWALL);
  for (const port of [22, 53, 7946]) assert.match(await connect(port), /No route/, `${port}`);

  // The signs of life of a machine without an agent.
  for (const port of [2377, 23_770]) assert.match(await connect(port), /refused/, `${port}`);
  await sh("h1", `busybox ping -c1 -W3 ${Addr}`);

  await sh("h2", "iptables -I INPUT -p tcp --dport 7946 -j ACCEPT");
  assert.match(await connect(7946), /open/);

  // VXLAN has the wanted port, so doctor's echo server takes a random one.
  const own = (await lab.get<TunnelState>("h1", "/fleet/self/wireguard")).Addr;
  const { Port } = await lab.get<{ Port: number }>(
    "h2",
    `/fleet/self/echo?port=4789&local=${Addr}`,
  );
  const probes = await lab.get<{ ok: boolean }[]>(
    "h1",
    `/fleet/self/probe?address=${Addr}:${Port}&local=${own}`,
  );
  assert.deepEqual(probes.map(({ ok }) => ok), [true, true]);

  await sh("h1", "iptables -A DOCKER-USER -j RETURN; iptables -I DOCKER-USER -i fl-wg -j DROP");
  await followAdvice(lab, await doctorSays(lab, "h1", 1, /h2 -> h3: .*their relay h1/));
  await doctorSays(lab, "h1", 0, /h2 -> h3: relayed by h1: names and full-size packets pass/);
  await until(
    "the echo server's port is closed",
    async () => !(await sh("h2", "iptables -S")).includes(`--dport ${Port} `),
  );
}
