/** Keeps the list of parts that break the quick start true. */
import assert from "node:assert/strict";
import { messageOf } from "../../../src/base/errors.ts";
import { withHomeServer } from "../support/home_server/home_server.ts";
import { BREAKS_JOURNEY, followQuickStart } from "../support/home_server/journey.ts";

/** The failing blocks would wait for about ten minutes. */
const BLOCK_MS = 120_000;

for (const { part, seen, error } of BREAKS_JOURNEY) {
  Deno.test(`with the ${part}, ${seen}`, async () => {
    await withHomeServer("journey-faults", { hosts: 2, parts: [part] }, async (server) => {
      const advice = `the quick start works with the ${part}: remove it from BREAKS_JOURNEY`;
      const journey = followQuickStart(server, { timeoutMs: BLOCK_MS });
      assert.match(await journey.then(() => assert.fail(advice), messageOf), error);
    });
  });
}
