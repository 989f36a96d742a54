import assert from "node:assert/strict";
import { ipv6Subnets } from "./ipv6_subnets.ts";

const hex = (start: string, end = ""): string => start.padEnd(32 - end.length, "0") + end;
const route = (to: string, length: string, via = "", device = "eth0"): string =>
  `${hex(to)} ${length} ${hex("")} 00 ${hex(via)} 00000100 00000001 00000000 00000001 ${device}`;

Deno.test("a machine is on the global subnets of its addresses and direct routes, but only at home", () => {
  const addresses = [hex("20010db80001", "5"), hex("20010db80001", "6"), hex("fe80", "1")]
    .map((address) => `${address} 02 40 00 00     eth0`);
  const routes = [
    route("20010db80002", "40"),
    route("20010db80001", "80"),
    route("20010db80003", "40", "fe80"),
    route("20010db80004", "38", "", "      lo"),
    route("", "00"),
  ];
  const subnetsWith = (...ipv4: string[]): string[] =>
    ipv6Subnets(
      (path) => (path.endsWith("route") ? routes : addresses).join("\n"),
      [
        { name: "docker0", address: "172.17.0.1" },
        ...ipv4.map((address) => ({ name: "eth0", address })),
      ],
    );
  assert.deepEqual(subnetsWith("192.168.1.5"), ["2001:db8:1::/64", "2001:db8:2::/64"]);
  for (const rented of [[], ["203.0.113.5"], ["203.0.113.5", "10.19.0.5"], ["100.64.0.5"]]) {
    assert.deepEqual(subnetsWith(...rented), [], rented.join());
  }
});
