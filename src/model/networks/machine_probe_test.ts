import assert from "node:assert/strict";
import type { Node } from "../nodes/node.ts";
import { probeAt, probeOf } from "./machine_probe.ts";

const INNER = "172.31.0.5";
const OUTER = "203.0.113.7";

function node(Role: Node["Role"], PublicAddr?: string): Node {
  const Overlay = { Addr: INNER, OwnAddrs: [INNER], ...(PublicAddr && { PublicAddr }) };
  return { Role, Description: { Overlay } } as Partial<Node> as Node;
}

Deno.test("behind 1:1 NAT, only the forwarded ports answer for a machine", () => {
  const forwarded = (...ports: number[]) => ({ address: OUTER, ports, pings: false });
  assert.deepEqual(probeOf(node("worker", OUTER), OUTER), forwarded(7946));
  assert.deepEqual(probeOf(node("manager", OUTER), OUTER), forwarded(7946, 2377));
});

Deno.test("a ping counts at the machine's own address", () => {
  assert.deepEqual(probeOf(node("worker", OUTER), INNER), probeAt(INNER));
  assert.deepEqual(probeOf(node("worker"), OUTER), probeAt(INNER));
  assert.ok(probeAt(INNER).pings);
});
