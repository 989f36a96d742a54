import assert from "node:assert/strict";
import type { NetworkPath } from "@/src/model/networks/overlay_path.ts";
import {
  datagramVerdict,
  type End,
  hubVerdict,
  managerVerdict,
  overlayVerdict,
  type Pair,
  tunnelVerdict,
} from "./path_causes.ts";
import { type Check, isProblem, type Problem } from "@/src/model/problem.ts";

const end = (name: string, Addr: string): End => (
  { id: name, name, seenAt: Addr, Mtu: 1500, DataPath: { Addr, Own: [Addr], IsChosen: false } }
);
const PAIR: Pair = { from: end("a", "192.0.2.1"), to: end("b", "192.0.2.2"), dataPort: 5789 };
const DEAD = { Answers: false, Largest: 0, Names: false };

const wayOut = (check: Check | undefined) => check && isProblem(check) ? check.WayOut : "";

function said(result: Partial<NetworkPath>, pair: Partial<Pair> = {}, Device = "eth0"): string {
  const network = { Name: "back", Encrypted: false, Mtu: 1450, Overhead: 50 };
  const { Severity = "ok", Sentence, WayOut } = overlayVerdict({ ...PAIR, ...pair }, {
    Networks: [{ ...network, Answers: true, Largest: 1450, Names: true, ...result }],
    Route: { To: "192.0.2.2", Device },
  }) as Partial<Problem>;
  return `${Severity} ${Sentence} -> ${WayOut}`;
}

Deno.test("a working path is direct or relayed, also to a node with a smaller MTU", () => {
  assert.match(said({}), /^ok direct: .*1450 bytes on back/);
  assert.match(said({}, { relay: "c" }), /^ok relayed by c: /);
  assert.match(said({ Largest: 1350 }, { to: { ...PAIR.to, Mtu: 1400 } }), /^ok .*1350 bytes/);
});

Deno.test("each cause of a broken path has its own advice", () => {
  assert.match(said(DEAD), /^error broken: .* -s 192.0.2.1 -p udp --dport 5789 -j ACCEPT on b/);
  assert.match(said({ ...DEAD, Encrypted: true }), /-p esp/);
  assert.match(said(DEAD, {}, ""), /a has no route to 192.0.2.2/);
  assert.match(said(DEAD, { to: { ...PAIR.to, seenAt: "198.51.100.1" } }), /b is behind NAT/);
  assert.match(said(DEAD, { to: end("b", "fd00::2") }), /the other IPv6/);
  const from = { ...PAIR.from, Tunnel: { Addr: "192.0.2.1", Port: 4788, Routes: [] } };
  assert.match(said(DEAD, { from }), /WireGuard finds neither .* --dport 4788/);
  assert.match(said({ Largest: 1350 }), /dev eth0 mtu 1400 on a/);
  assert.match(said({ Names: false }), /^error .* port 53/);
  assert.match(said({ Largest: 0 }), /^notice .* not tested/);
});

Deno.test("a node's report puts no command of its own into the advice", () => {
  assert.match(said({ Largest: 1350 }, {}, "x; reboot"), /dev 'x; reboot' mtu/);
  assert.doesNotMatch(said(DEAD, { from: end("a", "; reboot"), to: end("b", "::2") }), /reboot/);
});

Deno.test("lost datagrams are an error only at the data path's own port", () => {
  for (const [port, level] of [[5789, "error"], [40000, "notice"]] as const) {
    const found = datagramVerdict(PAIR, { port, mtu: 1500 }, [{ ok: false, why: "no answer" }]);
    assert.equal((found as Problem).Severity, level);
    assert.match(wayOut(found), /UDP port 5789 between/);
  }
});

Deno.test("a damaged datagram is blamed on checksum offload", () => {
  const fix = (result: { why: string; changed?: boolean }) =>
    wayOut(datagramVerdict(PAIR, { port: 5789, mtu: 1500 }, [{ ok: false, ...result }]));
  assert.match(fix({ why: "damaged", changed: true }), /checksum offload/);
  assert.match(fix({ why: "the address changed", changed: false }), /allow UDP port/);
});

Deno.test("an unreachable manager needs WireGuard if it is behind NAT, and else an open port", () => {
  const fix = (seenAt: string) =>
    wayOut(managerVerdict(PAIR.from, { ...PAIR.to, seenAt }, "192.0.2.2:2377", "no answer"));
  assert.equal(fix("198.51.100.1"), "fleet network wireguard on");
  assert.match(fix("192.0.2.2"), /^allow TCP port 2377 from a to b/);
});

Deno.test("a hub is blamed only for a silent path that leads through it", () => {
  const hub = end("c", "192.0.2.3");
  const fix = (route: { Device: string; Gateway?: string }, reachesBoth = true) => {
    const tested = (from: End, to: End, Answers: boolean) => {
      const network = { ...DEAD, Name: "back", Encrypted: false, Mtu: 1450, Overhead: 50, Answers };
      const pair = { ...PAIR, from, to };
      const path = { Networks: [network], Route: { To: to.seenAt, ...route } };
      return { pair, path, finding: overlayVerdict(pair, path) };
    };
    const others = [tested(hub, PAIR.from, true), tested(hub, PAIR.to, reachesBoth)];
    return wayOut(hubVerdict(tested(PAIR.from, PAIR.to, false), others));
  };
  assert.match(fix({ Device: "wg0" }), /^iptables -I DOCKER-USER -i wg0 -o wg0 -j ACCEPT on c/);
  assert.match(fix({ Device: "eth0", Gateway: "192.0.2.3" }), /-i eth0 -o eth0 -j ACCEPT on c/);
  assert.equal(fix({ Device: "eth0", Gateway: "192.0.2.254" }), "");
  assert.equal(fix({ Device: "wg0" }, false), "");
});

Deno.test("narrow paths in the tunnel get one stored MTU, which fits them all", () => {
  const Tunnel = { Addr: "192.0.2.1", Port: 4788, Routes: [] };
  const tested = [1300, 1200, 1370].map((Largest) => {
    const pair = { ...PAIR, from: { ...PAIR.from, Tunnel } };
    const network = { Name: "back", Encrypted: false, Mtu: 1370, Overhead: 50 };
    const path = { Networks: [{ ...network, Answers: true, Largest, Names: true }] };
    return { pair, path, finding: overlayVerdict(pair, path) };
  });
  const cure = "fleet network wireguard on --mtu 1250";
  assert.deepEqual(tested.map((one) => wayOut(tunnelVerdict(one, tested))), [cure, cure, ""]);
});
