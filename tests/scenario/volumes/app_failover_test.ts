/** `fleet stack failover`. `tests/lab/home/two_machines_test.ts` has it on real engines. */
import assert from "node:assert/strict";
import { obstacleText } from "@/cli/stack/failover_texts.ts";
import { waitsForData } from "@/src/core/data/waits/reasons.ts";
import { nextTaskOf } from "@/src/core/data/location/task_data.ts";
import { failoverPlans } from "@/src/features/volumes/standby/core/failover_plans.ts";
import { listVolumes } from "@/src/features/volumes/listing/volume_list.core.ts";
import { describeDataLeftBehind } from "@/src/features/volumes/listing/left_behind.model.ts";
import { sentenceOf } from "@/src/model/tasks/wait.ts";
import { SHOP, stackDataWorld } from "./stack_data_world.ts";

type World = Awaited<ReturnType<typeof stackDataWorld>>;

const AT = "2026-01-01T00:00:00Z";
const down = () => ({ Status: { State: "down" as const } });

/** Gives the volume a plan of its own, and a copy on h1. */
function copy({ write }: World, name: string, From: string, At = AT): void {
  write((tx) => {
    const CopyPlan = { Count: 2, EveryMs: 60_000, TakeOverMs: 0 };
    const Copies = [{ NodeID: "node1", From, At, Bytes: 1 }];
    tx.update("volume", { ...tx.get("volume", name)!, CopyPlan, Copies });
  });
}

const planOf = async (world: World) => (await world.ask("/fleet/failovers")).Apps[0];
const adopting = ({ store }: World) =>
  [...store.all("volume")].filter(({ Places }) => Places.some(({ FromCopy }) => FromCopy))
    .map(({ ID }) => ID).sort();

function waitOfDb({ store }: World): string {
  const lost = { name: "shop_db", nodeId: "node3", refusal: "" };
  return sentenceOf(waitsForData(store, nextTaskOf(store, "shop_db.1")!, lost, Date.parse(AT)));
}

Deno.test("an app fails over only if all its lost data has copies, and its tasks say so", async () => {
  using world = await stackDataWorld();
  copy(world, "shop_db", "node3");
  assert.deepEqual(await planOf(world), { App: "shop", Kind: "not-lost", Nodes: ["h2", "h3"] });
  world.change("node2", down);
  world.change("node3", down);
  await assert.rejects(
    world.ask(`${SHOP}/failover`, {}),
    /copy of volume shop_files, volume shop_media from h2: .* fleet stack restore shop/,
  );
  assert.deepEqual(adopting(world), []);
  assert.match(waitOfDb(world), /fleet volume use-copy shop_db/);

  for (const name of ["shop_files", "shop_media"]) {
    copy(world, name, "node2", "2026-01-01T00:00:07Z");
  }
  assert.match(waitOfDb(world), /on h1: fleet stack failover shop/);
  const { Copies, Warnings } = await planOf(world);
  assert.deepEqual(Copies.map(({ Names }: { Names: string[] }) => Names), [
    ["shop_files", "shop_media"],
    ["shop_db"],
  ]);
  assert.match(Warnings.join(), /h2 may still run.*h3 may still run.*of different moments/);
});

Deno.test("the warning about a node that leaves names the failover of the whole app", async () => {
  using world = await stackDataWorld();
  copy(world, "shop_db", "node3");
  const nowMs = Date.parse(AT);
  const rows = listVolumes(world.store, nowMs);
  const lines = describeDataLeftBehind(rows, "node3", { parting: "leave", nowMs });
  assert.match(lines.join(), /until you choose the copy on h1, .*: fleet stack failover shop$/);
});

Deno.test("only the survivor of exactly two managers plans without a leader", async () => {
  using world = await stackDataWorld();
  copy(world, "shop_db", "node3");
  const plans = (...others: string[]) => {
    const managers = ["node1", ...others]
      .map((nodeId) => ({ nodeId, addr: "", voter: true, reachable: nodeId === "node1" }));
    return failoverPlans(world.store, { selfId: "node1", managers, stale: true }, Date.parse(AT));
  };
  assert.deepEqual(plans("node3").Leader, { Kind: "one-of-two", Own: "h1", Lost: "h3" });
  assert.equal(plans("node3").Apps[0]!.Kind, "from-copies");
  assert.equal(plans("node2", "node3").Leader.Kind, "missing");
  assert.equal(plans("node2", "node3").Apps[0]!.Kind, "not-lost");
});

Deno.test("the plan names a node that shuts down and does not count as down yet", async () => {
  using world = await stackDataWorld();
  world.change("node3", () => ({ Stopping: "shutdown" as const }));
  const plan = await planOf(world);
  assert.deepEqual(plan.ShuttingDown, ["h3"]);
  assert.equal(
    obstacleText(plan, { Kind: "present" }),
    "shop has data on h3, which is shutting down and may still make its last copy: " +
      "try again once fleet node ls shows it as Down",
  );
});
