import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { ASSIGNED, publishing, setUp } from "@/tests/support/network_sync.ts";
import { NOTHING_OBSERVED } from "@/tests/support/observed_state.ts";

Deno.test("a local network that was removed since the last audit is in no one's way", async () => {
  const { sync, clock, host, end } = setUp();
  const observe = host.observe;
  host.observe = () => Promise.resolve({ ...NOTHING_OBSERVED, foreignNames: new Set(["back"]) });
  sync.apply({ ...ASSIGNED, update: [] });
  await clock.settle();
  host.observe = observe;
  sync.apply(ASSIGNED);
  await clock.settle();
  strictEqual(await sync.ready("net", "back", new AbortController().signal), "10.0.0.2");
  strictEqual(sync.state().drift, 0, "the first creation of a network is no repair");
  await end();
});

Deno.test("a port is guarded before it opens, and a refused guard is a problem", async () => {
  const { sync, clock, host, end } = setUp();
  const seen: string[] = [];
  host.guardPorts = ({ ports }) => {
    seen.push(`${ports.length} ports, rules: ${host.nft.listing("ip") !== ""}`);
    return seen.length === 2
      ? Promise.reject(new Error("no such match"))
      : Promise.resolve({ forwarded: [], blocked: [] });
  };
  sync.apply(publishing({ name: "web", published: 8080, since: "1" }));
  await clock.settle();
  deepStrictEqual(seen, ["2 ports, rules: false"]);
  await clock.advance(10_000);
  match(sync.state().problems["firewall"]!, /DOCKER-USER may not apply .*no such match/);
  await clock.advance(10_000);
  deepStrictEqual(sync.state().problems, {});
  await end();
});

Deno.test("a rule since the last audit is reported before a new node reaches the mesh", async () => {
  const { sync, clock, host, done, end } = setUp();
  const alone = publishing({ name: "web", published: 8080, since: "1" });
  sync.apply(alone);
  await clock.settle();
  const blocked = [{ Ports: ["tcp/8080"], Clients: ["192.0.2.7"] }];
  host.guardPorts = () => Promise.resolve({ forwarded: [], blocked });
  const reports: unknown[] = [];
  sync.onPortNews(() => reports.push(sync.blocked().Blocked));
  const peers = [{ nodeId: "n2", addr: "192.168.1.2", gateway: "10.0.0.3" }];
  const update = alone.update.map((item) =>
    item.kind === "network" ? { ...item, network: { ...item.network, peers } } : item
  );
  const admitsPeer = (): boolean => JSON.stringify(done).includes("192.168.1.2");
  sync.apply({ ...alone, update });
  await clock.settle();
  deepStrictEqual([reports, admitsPeer()], [[blocked], false]);
  await clock.advance(3_000);
  strictEqual(admitsPeer(), true);
  await end();
});
