/** The store of each release since 0.3.0 goes through its migration. */
import assert from "node:assert/strict";
import { releasedNode, SAMPLES } from "./released_node.ts";
import { migrateInPlace, storeIn } from "./released_store.ts";

for (const { commit, version } of SAMPLES) {
  Deno.test(`the store of ${version} is migrated, and keeps its stacks and data`, async () => {
    await using node = await releasedNode(commit);
    const store = storeIn(node.dataDir);
    const ids = () =>
      (["stack", "version", "volume", "backup", "secret"] as const)
        .map((table) => [...store.all(table)].map(({ ID }) => ID).sort());
    const before = ids();
    assert.ok(before.every((ofTable) => ofTable.length > 0));
    migrateInPlace(store);
    assert.deepEqual(ids(), before);
  });
}
