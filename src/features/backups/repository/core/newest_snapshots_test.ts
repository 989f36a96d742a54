import assert from "node:assert/strict";
import type { Snapshot } from "../../records/model/snapshot.ts";
import { newestOfEach } from "./newest_snapshots.ts";

function part(night: number, Volume: string, Node: string): Snapshot {
  const Time = `2027-01-0${night}T03:00:00Z`;
  return { ID: `${Node}-${night}`, Volume, Node, Time, Stack: "shop", Moment: `night ${night}` };
}

Deno.test("the newest backup of each data stays with all its parts, also of data that has gone", () => {
  const nights = [
    [part(4, "db", "h1")],
    [part(3, "db", "h1")],
    [part(2, "db", "h1"), part(2, "media", "h2")],
    [part(1, "db", "h1"), part(1, "media", "h2")],
  ];
  assert.deepEqual(newestOfEach(nights.flat()), [nights[0], nights[2]].flat());
});
