import { strictEqual } from "node:assert/strict";
import { ASSIGNED, setUp } from "../../../tests/support/network_sync.ts";
import { NOTHING_OBSERVED } from "../../../tests/support/observed_state.ts";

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
