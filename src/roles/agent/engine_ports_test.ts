import { deepStrictEqual, match, rejects } from "node:assert/strict";
import { publishing, setUp } from "@/tests/support/network_sync.ts";
import type { Assignments } from "../../model/calls/session.ts";

/** A service whose only task is a plain one on this node. */
function plainHere(isClosed: boolean): Assignments {
  const told = publishing({ name: "web", published: 8080, since: "1" });
  const ports = told.update.flatMap((item) => item.kind === "service" ? item.service.ports : []);
  const update = told.update.map((item): Assignments["update"][number] =>
    item.kind === "endpoint"
      ? { ...item, endpoint: { ...item.endpoint, nodeId: "n1", publishing: { ports } } }
      : item.kind === "service" && isClosed
      ? { ...item, service: { name: "web", networks: [], isClosed } }
      : item
  );
  return { ...told, update };
}

Deno.test("network sync: IPVS and the relays leave a plain task's ports to the engine", async () => {
  const { sync, clock, host, relayed, end } = setUp();
  host.change({ ...host.state(), ipvs: [] });
  sync.apply(publishing({ name: "web", published: 8080, since: "1" }));
  await clock.settle();
  deepStrictEqual([host.state().ipvs?.length, relayed.get("tcp")], [2, ["tcp/8080"]]);
  host.portUsers = () => Promise.resolve(new Map([["tcp/8080", "docker-proxy (pid 7)"]]));
  sync.apply(plainHere(false));
  await clock.advance(10_000);
  deepStrictEqual([host.state().ipvs, relayed.get("tcp"), sync.state().problems], [[], [], {}]);
  await end();
});

Deno.test("network sync: during a safe update, a task starts only behind closed ports", async () => {
  const { sync, clock, host, end } = setUp();
  sync.apply(plainHere(false));
  await clock.settle();
  host.patchRuleset = () => Promise.reject(new Error("nft is busy"));
  sync.apply(plainHere(true));
  const ready = () => sync.ready("net", "back", new AbortController().signal, "s0");
  await Promise.all([rejects(ready(), /nft is busy/), clock.advance(31_000)]);
  host.patchRuleset = host.nft.patchRuleset;
  await Promise.all([ready(), clock.advance(10_000)]);
  for (const family of ["ip", "ip6"] as const) match(host.nft.listing(family), /8080 .*reject/);
  await end();
});
