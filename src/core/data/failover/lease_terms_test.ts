import assert from "node:assert/strict";
import { META, NOW, VolumeWorld } from "@/tests/support/volume_world.ts";
import type { Change } from "../../../model/view.ts";
import { leaseChanges } from "./lease_terms.ts";

function leasedCount(names: readonly string[]): number {
  const world = new VolumeWorld("h1", "h2", "h3");
  const CopyPlan = { Count: 2, EveryMs: 60_000, TakeOverMs: 60_000 };
  world.apply(...names.map((ID): Change => {
    const object = { ...META, ID, Places: [{ NodeID: "h1" }], CopyPlan };
    return { op: "create", table: "volume", object };
  }));
  return leaseChanges(world.store, NOW, new Set())[0]!.terms.Data.length;
}

const numbered = (count: number, prefix: string): string[] =>
  Array.from({ length: count }, (_, i) => prefix + i);

Deno.test("a lease covers all copied data of a node, as far as its record can hold the names", () => {
  assert.equal(leasedCount(numbered(3_000, "customer_database_")), 3_000);
  assert(leasedCount(numbered(1_500, `/srv/${"a".repeat(1_000)}`)) < 750);
});
