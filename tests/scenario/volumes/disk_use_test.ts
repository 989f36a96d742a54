/** What fills the disks: the real route, with fake nodes. */
import assert from "node:assert/strict";
import { dataParts } from "@/src/features/volumes/listing/disk_parts.core.ts";
import {
  type DiskSizes,
  type DiskUseAnswer,
  sizesOfParts,
  sizesOfServices,
} from "@/src/features/volumes/listing/disk_use.model.ts";
import { amountText } from "@/src/features/history/model/stats.ts";
import { answerConnection } from "@/src/base/http/answer.ts";
import { stackDataWorld } from "./stack_data_world.ts";

const line = (sizes: DiskSizes): string =>
  Object.entries(sizes).map(([kind, size]) => `${kind} ${amountText(size, String)}`).join(", ");

/** Every node has the same containers, copies and kept trees, and a volume of no app. */
async function measuredShop() {
  const world = await stackDataWorld();
  const names = ["shop_db", "shop_files", "shop_media", "other"];
  world.answers.set("volume-sizes", () => ({ Volumes: names.map((name) => ({ name, bytes: 1 })) }));
  world.answers.set("copy-sizes", () => [{ name: "shop_db", bytes: 10 }]);
  const previous = {
    time: "2026-01-01T00:00:00Z",
    reason: "previous",
    bytes: 110,
    sharedBytes: 10,
  };
  world.answers.set("kept-trees", () => ({ Trees: [{ ...previous, name: "shop_db" }] }));
  const uses = [
    { Kind: "images", Services: ["shop_app"], Bytes: 1_000, SharedBytes: 2_000 },
    { Kind: "images", Services: ["shop_db", "removed"], Bytes: 0, SharedBytes: 2_000 },
    { Kind: "images", Services: [], Bytes: 5_000 },
    { Kind: "logs", Services: ["shop_db"], Bytes: 10_000 },
  ];
  const { exchange } = world.backend;
  const body = () => ReadableStream.from([new TextEncoder().encode(JSON.stringify(uses))]);
  const answer: typeof exchange = (request, signal) =>
    request.path.startsWith("container-disk")
      ? Promise.resolve(
        answerConnection({ status: 200, contentType: "application/json", body: body() }),
      )
      : exchange(request, signal);
  Object.assign(world.backend, { exchange: answer });
  return { ...world, measure: () => world.ask<DiskUseAnswer>("/fleet/disk-use") };
}

Deno.test("an app's sum has its data, copies, kept trees, images and logs, each once", async () => {
  using world = await measuredShop();
  const { Parts, Nodes, Problems } = await world.measure();
  assert.deepEqual(Problems, []);
  assert.equal(
    line(sizesOfServices(Parts, ["shop_app", "shop_db"])),
    "data 3, copies 30, kept 300, images 9000, logs 30000, sum 39333",
  );
  assert.equal(
    line(Nodes[0]!.Sizes),
    "data 4, copies 10, kept 100, images 6000, logs 10000, sum 16114",
  );
  assert.deepEqual(
    new Set(Parts.flatMap(({ Services }) => Services)),
    new Set(["shop_app", "shop_db"]),
  );
});

Deno.test("no sum looks complete without the sizes of a node", async () => {
  using world = await measuredShop();
  world.change("node3", ({ Status }) => ({ Status: { ...Status, State: "down" } }));
  const { Parts, Nodes, Problems } = await world.measure();
  assert.deepEqual(Problems, ["h3: it is down"]);
  assert.equal(amountText(sizesOfServices(Parts, ["shop_db"]).sum, String), "24220+");
  assert.equal(line(Nodes[2]!.Sizes), "data ?, copies ?, kept ?, images ?, logs ?, sum ?");
});

Deno.test("a folder inside another one counts once, and for the users of both", () => {
  const row = (Name: string, slot: string, Bytes: number) => (
    { Name, Node: "h1", NodeID: "1", Available: true, Tasks: [slot], Copies: [], Bytes }
  );
  const Volumes = [
    row("/a", "outer.1", 111),
    row("/a/b", "inner.1", 11),
    row("/a/b/c", "deep.1", 1),
  ];
  const parts = dataParts({ Volumes, Kept: [], Copies: [] });
  const sums = ["outer", "inner", "deep"].map((name) => sizesOfServices(parts, [name]).sum.value);
  assert.deepEqual([sizesOfParts(parts).sum.value, ...sums], [111, 111, 11, 1]);
});
