import { ALL_PARTS, withHomeServer } from "../support/home_server/home_server.ts";
import { BREAKS_JOURNEY, followQuickStart } from "../support/home_server/journey.ts";

Deno.test("the quick start works on a home server", async () => {
  const parts = ALL_PARTS.filter((part) => !BREAKS_JOURNEY.some((fault) => fault.part === part));
  await withHomeServer("quick-start", { hosts: 2, parts }, followQuickStart);
});
