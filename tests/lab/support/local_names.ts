import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import type { FleetLab } from "./fleet_lab.ts";

/** Addresses of the visitor. h1 has routes to all of them, and is on the subnet of none. */
const OUTSIDE = ["198.51.100.7", "2001:db8:bad::7"] as const;
const INSIDE = ["192.168.77.7", "100.100.0.7", "fd7a:115c:a1e0::7"];
const HOMES = ["2001:db8:1::7", "2001:db8:2::7"] as const;
/** h2 has this address from the start, which saves the wait for its report. */
export const FIRST_HOME = "2001:db8:1::2/64";

const CONNECT = `ip netns add visitor
ip link add visit type veth peer name eth0 netns visitor
ip addr add 192.168.99.1/24 dev visit; ip addr add fd99::1/64 dev visit nodad; ip link set visit up
there() { nsenter --net=/run/netns/visitor ip "$@"; }
there addr add 192.168.99.2/24 dev eth0; there addr add fd99::2/64 dev eth0 nodad
there link set eth0 up
for address; do case $address in
  *:*) there addr add $address dev eth0 nodad; ip route add $address via fd99::2;;
  *) there addr add $address dev eth0; ip route add $address via 192.168.99.2;;
esac; done`;

type Visit = (expected: RegExp, from: string, url: string, ...flags: string[]) => Promise<void>;

/** Puts a visitor beside a host's proxy. A visit waits for the expected page and status. */
async function visitorOf(lab: FleetLab, name: string): Promise<Visit> {
  const host = lab.host(name);
  const made = await host.exec(["sh", "-ec", CONNECT, "sh", ...OUTSIDE, ...INSIDE, ...HOMES]);
  assert.equal(made.code, 0, made.stderr);
  return async (expected, from, url, ...flags) => {
    const curl = [
      ...["nsenter", "--net=/run/netns/visitor", "curl", "-sk", "-m", "5", "--noproxy", "*"],
      ...["--connect-to", from.includes(":") ? "::[fd99::1]:" : "::192.168.99.1:"],
      ...["--interface", from, "-w", " %{http_code}", ...flags, url],
    ];
    let last = "";
    await until(url, async () => expected.test(last = (await host.exec(curl)).stdout), 45_000, 500)
      .catch(() => assert.fail(`${url} from ${from}: "${last}" is not ${expected}`));
  };
}

const SERVED = /^hello\s+200$/;
const REFUSED = /is outside.*allow=everybody.* 403$/;

/** Gives the service `app`, which says hello, local names, and visits them at h1. */
export async function checkLocalNames(lab: FleetLab): Promise<void> {
  const ip = (host: string, words: string) => lab.host(host).exec(["ip", ...words.split(" ")]);
  const visit = await visitorOf(lab, "h1");
  const closed = ["vault.lan", "*.w.lan", "p.lan/x,strip", "r.lan,to=vault.lan", "nas,http-only"];
  const domains = [...closed, "open.lan,allow=everybody", "app.example.com"];
  await lab.fleet(
    "h1",
    "service",
    "update",
    "-d",
    ...domains.map((one) => `--domain=${one}`),
    "app",
  );
  await lab.fleet("h1", "ui", "enable", "--domain", "fleet.lan");
  for (const from of [...INSIDE, HOMES[0]]) await visit(SERVED, from, "https://vault.lan");
  await visit(REFUSED, HOMES[1], "https://vault.lan");
  await ip("h2", `addr del ${FIRST_HOME} dev eth0`);
  await ip("h1", "addr add 2001:db8:2::1/64 dev eth0 nodad");
  for (const from of OUTSIDE) {
    for (const name of ["open.lan", "app.example.com"]) {
      await visit(SERVED, from, `https://${name}`);
    }
    for (const name of ["vault.lan", "a.w.lan", "p.lan/x", "r.lan", "fleet.lan"]) {
      await visit(REFUSED, from, `https://${name}`);
    }
    await visit(REFUSED, from, "http://nas", "-H", "X-Forwarded-For: 192.168.77.7");
    await visit(REFUSED, from, "https://app.example.com", "-H", "Host: Vault.lan.:443");
  }
  assert.match(
    await lab.fleet("h1", "domain", "ls"),
    /open.lan .* everybody[^]*vault.lan .* local networks/,
  );
  await visit(SERVED, HOMES[1], "https://vault.lan");
  await visit(REFUSED, HOMES[0], "https://vault.lan");
}
