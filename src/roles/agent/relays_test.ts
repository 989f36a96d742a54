import assert from "node:assert/strict";
import type { PublishedServer } from "../../core/network/balancing/balancer.ts";
import { relayedKey } from "../../core/network/relay/relayed_ports.ts";
import { type PortRelay, relayAll } from "./relays.ts";

function relayed(...ranges: readonly (readonly [published: number, count: number])[]) {
  let sockets = 0;
  const relay: PortRelay = {
    serve(ports) {
      sockets += ports.length;
      return new Map(
        ports.filter(({ target }) => target < 100).map((one) => [relayedKey(one), "no"]),
      );
    },
  };
  const free = ranges.map(([published, count]): PublishedServer => ({
    ...{ name: "turn", protocol: "udp", published, target: published, count },
    reals: [{ address: "10.0.0.7", weight: 1 }],
  }));
  const look = { free, problems: new Map(), passing: new Set<string>() };
  const problems = relayAll({ tcp: relay, udp: relay, sctp: relay }, look);
  return { sockets, problems: [...problems.values()].map(({ sentence }) => sentence) };
}

Deno.test("a range is one problem of the relay, and a long range takes no socket", () => {
  assert.deepEqual(relayed([60, 40], [10_000, 20_000]), {
    sockets: 40,
    problems: [
      "port range 60-99/udp of service turn is not fully answered over IPv6 on this node; port 60: no",
    ],
  });
});

Deno.test("the relay has a limit for all ranges together", () => {
  const { sockets, problems } = relayed(
    ...Array.from({ length: 10 }, (_, i) => [10_000 + 2_000 * i, 1_000] as const),
  );
  assert.deepEqual([sockets, problems.length], [8_000, 2]);
});
