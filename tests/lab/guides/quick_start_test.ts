import { ALL_PARTS, withHomeServer } from "../support/home_server/home_server.ts";
import { followQuickStart } from "../support/home_server/journey.ts";

Deno.test("the quick start works on a home server", async () => {
  await withHomeServer("quick-start", { hosts: 2, parts: ALL_PARTS }, followQuickStart);
});
