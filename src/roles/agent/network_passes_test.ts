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
