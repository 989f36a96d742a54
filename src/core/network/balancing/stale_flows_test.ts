import assert from "node:assert/strict";
import type { DesiredState } from "../desired.ts";
import { type Flow, staleFlows } from "./stale_flows.ts";

const REALS = [{ address: "10.0.0.7", weight: 1 }, { address: "10.0.0.8", weight: 0 }];
const STATE = {
  networks: [{ ingress: true, subnet: "10.0.0.0/24", gateway: "10.0.0.2", tasks: ["10.0.0.9"] }],
  balancers: [{ address: "10.0.0.5", source: "10.0.0.2", reals: REALS }],
  published: [
    { protocol: "udp", published: 53, target: 5353, reals: REALS },
    { protocol: "udp", published: 54, target: 5353, reals: [] },
    { protocol: "udp", published: 55, target: 5353, reals: REALS, addresses: ["127.0.0.1"] },
  ],
} as unknown as DesiredState;

function isStale(more: Partial<Flow>, state: DesiredState = STATE): boolean {
  const { asked = "192.168.1.1", port = 53 } = more;
  const client = "192.168.1.50";
  const plain = { client, asked, port, real: asked, realPort: port, seenAs: client };
  const flow = { protocol: "udp", isLocal: true, ...plain, ...more };
  return staleFlows(state, [flow], STATE.networks).length > 0;
}
const to = (real: string): Partial<Flow> => ({ real, realPort: 5353, seenAs: "10.0.0.2" });

Deno.test("a flow that began while no task served is stale once a task serves", () => {
  assert(isStale({}));
  assert(isStale({ asked: "10.0.0.5" }), "to a virtual address");
  assert(isStale({ asked: "127.0.0.1", port: 55, isLocal: false }));
  assert(!isStale({ port: 54 }), "no task yet");
});

Deno.test("flows that the mesh does not translate stay", () => {
  assert(!isStale({ asked: "9.9.9.9", isLocal: false }), "to another machine");
  assert(!isStale({ asked: "10.0.0.2" }), "to the name server");
  assert(!isStale({ port: 55 }), "to an address without the port");
  assert(!isStale({ port: 56, ...to("10.0.0.9") }), "to a port of the engine");
});

Deno.test("a flow keeps a task that serves or drains, and no other", () => {
  assert(!isStale(to("10.0.0.7")));
  assert(!isStale(to("10.0.0.8")));
  assert(isStale(to("10.0.0.9")), "the address belongs to another service now");
  assert(isStale(to("10.0.0.7"), { ...STATE, avoided: new Set(["10.0.0.7"]) }));
  assert(isStale({ ...to("10.0.0.7"), realPort: 5354 }), "the target has changed");
  assert(isStale({ ...to("10.0.0.7"), seenAs: "10.0.0.3" }), "the node has a new address");
  assert(isStale(to("10.0.0.7"), { ...STATE, networks: [], balancers: [], published: [] }));
});

Deno.test("a flow to a shared port is judged by the server at its address", () => {
  const other = { ...STATE.published[2]!, addresses: ["127.0.0.2"], reals: [] };
  const state = { ...STATE, published: [...STATE.published, other] };
  assert(!isStale({ asked: "127.0.0.1", port: 55, ...to("10.0.0.7") }, state));
  assert(isStale({ asked: "127.0.0.2", port: 55, ...to("10.0.0.7") }, state));
});
