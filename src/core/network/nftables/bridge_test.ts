import { doesNotMatch, match, strictEqual } from "node:assert/strict";
import type { PublishedServer } from "../balancing/balancer.ts";
import { desiredState } from "../desired.ts";
import { nftBridgeRules } from "./bridge.ts";
import { nftScript } from "./patch.ts";

const state = (
  source?: "node-local" | "preserve",
  protocol: PublishedServer["protocol"] = "tcp",
) => {
  const port = {
    protocol,
    published: 8080,
    target: 80,
    ...(source ? { source } : {}),
  };
  const published: PublishedServer[] = [{ ...port, name: "web", reals: [] }];
  const ingress = {
    name: "ingress",
    vni: 4096,
    port: 4789,
    subnet: "10.0.0.0/24",
    gateway: "10.0.0.2",
    internal: false,
    ingress: true as const,
    peers: [],
  };
  return {
    ...desiredState(
      { networks: new Map([["net", ingress]]), endpoints: new Map(), services: new Map() },
      { nodeId: "n1", dataPathAddr: "192.168.1.1", dataPathMtu: 1500, apiPort: 2377 },
    ),
    published,
  };
};

Deno.test("only ports with the source preserve need the bridge to remember nodes", () => {
  doesNotMatch(nftScript(nftBridgeRules(state())), /entries/);
  doesNotMatch(nftScript(nftBridgeRules(state("node-local"))), /entries/);
  const script = nftScript(nftBridgeRules(state("preserve")));
  match(
    script,
    /iifname "flx-4096" .* ip saddr != 10\.0\.0\.0\/24 .* tcp dport @preserved-tcp update @entries/,
  );
  match(
    script,
    /iifname != "flx-4096" .* tcp sport @preserved-tcp ether daddr set .* map @entries/,
  );
  match(script, /set preserved-tcp .* elements = \{ 80 \}/);
  // The script deletes nothing, so running it again keeps the entries in the bridge's map.
  strictEqual(script.includes("delete"), false);
});

Deno.test("the bridge remembers nodes for every protocol that can be published", () => {
  for (const protocol of ["tcp", "udp", "sctp"] as const) {
    const script = nftScript(nftBridgeRules(state("preserve", protocol)));
    match(script, new RegExp(` ${protocol} dport @preserved-${protocol} update @entries`));
    match(script, new RegExp(` ${protocol} sport @preserved-${protocol} ether daddr set `));
  }
});
