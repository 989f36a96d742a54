import assert from "node:assert/strict";
import { planOpenings, planRemoval } from "./openings.ts";

const USER = "-A FORWARD -j DOCKER-USER";
const RELAY = "-i fl-wg -o fl-wg -m comment --comment fleet-tunnel -j ACCEPT";
const OLD = ["-A INPUT -i fl-wg -j ACCEPT", "-A FORWARD -i fl-wg -o fl-wg -j ACCEPT"];
const deleted = (lines: readonly string[]): string[] =>
  lines.map((line) => line.replace("-A", "-D"));
const PORTS = [{ protocol: "tcp", port: 7946 }] as const;
const SETTLED = planOpenings(PORTS, []).map((line) => line.replace(/^-I (\w+)( 1)?/, "-A $1"));

Deno.test("the tunnel's openings follow the ports, and stay below later rules of others", () => {
  const filter = ["-A INPUT -j f2b", USER, "-A FORWARD -j DOCKER-FORWARD", ...SETTLED];
  assert.deepEqual(planOpenings(PORTS, filter), []);
  const vxlan = { protocol: "udp", port: 5000 } as const;
  assert.deepEqual(planOpenings([vxlan, vxlan], filter), [
    "-A FLEET-TUNNEL -p udp -m udp --dport 5000 -j ACCEPT",
    "-D FLEET-TUNNEL -p tcp -m tcp --dport 7946 -j ACCEPT",
  ]);
});

Deno.test("the relay's rule moves between the owner's rules and a final REJECT", () => {
  for (const jump of [USER, "-A FORWARD -j FLEET-FORWARD"]) {
    assert.deepEqual(planOpenings(PORTS, [...SETTLED, jump, "-A FORWARD -j REJECT"]), [
      `-I FORWARD 3 ${RELAY}`,
      `-D FORWARD ${RELAY}`,
    ]);
  }
});

Deno.test("the rules of 0.4.0 go last, and an owner's rule for the whole tunnel stays", () => {
  assert.deepEqual(planOpenings(PORTS, [...OLD, USER]).slice(-2), deleted(OLD));
  assert.deepEqual(planRemoval(OLD), deleted(OLD));
  assert.deepEqual(planOpenings(PORTS, [OLD[0]!]), planOpenings(PORTS, []));
  assert.deepEqual(planRemoval([OLD[0]!, ...SETTLED]), [
    "-D INPUT -i fl-wg -j FLEET-TUNNEL",
    `-D FORWARD ${RELAY}`,
    "-F FLEET-TUNNEL",
    "-X FLEET-TUNNEL",
  ]);
});
