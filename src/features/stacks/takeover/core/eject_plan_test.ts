import assert from "node:assert/strict";
import { DataCluster } from "@/tests/support/data_cluster.ts";
import { placeOfSlot } from "@/src/core/data/location/places.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { replicasOf } from "@/src/model/services/service.ts";
import { mountsOf, pathOf, withVolumes } from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { EjectPlan } from "../eject.model.ts";
import { servicesOf } from "../../records/core/stack_services.ts";
import { planEject } from "./eject_plan.ts";
import { handBack } from "./handed_back.ts";

const OWN = "/var/lib/fleet-stacks/shop/data";
const Labels = { [STACK_LABEL]: "shop" };

async function shop(sources: string[], more: ServiceSpec & { where?: string } = { where: "==h2" }) {
  const cluster = new DataCluster(["h1", "h2"], "stay");
  cluster.create("shop_db", sources, { Labels, ...more });
  await cluster.run();
  return cluster;
}

/**
 * Plans the way to h1 with files that say what runs.
 * @param written Compose's source for each of the stack's; "" if the file leaves it out
 */
function plan({ store }: DataCluster, written: Record<string, string> = {}): EjectPlan {
  const specs = servicesOf(store, "shop").map(({ Spec }) => Spec);
  const Mounts = specs.flatMap((spec) =>
    mountsOf(spec).flatMap((mount) => {
      const Source = written[mount.Source!] ?? mount.Source!;
      const Path = Source.startsWith("/") ? { Path: "./data" } : {};
      return Source
        ? { Service: spec.Name!, Target: pathOf(mount), Source, Name: Source, ...Path }
        : [];
    })
  );
  const mounts = Object.fromEntries(specs.map((spec) => [
    spec.Name!,
    Object.fromEntries(mountsOf(spec).map((mount) => [pathOf(mount), mount.Source!])),
  ]));
  const Deploy = { File: "", Folder: { Path: "/srv/shop", Home: "/root" } };
  const Replicas = Object.fromEntries(specs.map((spec) => [spec.Name!, replicasOf(spec)]));
  return planEject(store, {
    stack: "shop",
    nodeId: "h1",
    mounts,
    request: { Deploy, Mounts, Replicas },
  });
}

Deno.test("volumes, folders and anonymous volumes return to Compose", async () => {
  const cluster = await shop(["rows", "shop_db.bare", OWN]);
  const { Data, Anonymous, Left } = plan(cluster, { "shop_db.bare": "", [OWN]: "/srv/shop/data" });
  assert.deepEqual(Data.map(({ Name, To, Node }) => `${Node}:${Name} ${To}`), [
    `h2:${OWN} /srv/shop/data`,
    "h2:rows rows",
    "h2:shop_db.bare shop_db.bare",
  ]);
  assert.deepEqual(Object.values(Anonymous["shop_db"]!), ["shop_db.bare"]);
  assert.deepEqual(Left, []);
});

Deno.test("each replica's anonymous volumes return to Compose", async () => {
  const kept = "ab".repeat(32);
  const cluster = await shop([]);
  cluster.change("shop_db", (spec) => withVolumes(spec, { "/v": "shop_db.v", "3:/v": kept }));
  cluster.scale("shop_db", 3);
  await cluster.run();
  const { Data, Anonymous, Left } = plan(cluster, { "shop_db.v": "" });
  const volumes = { "/v": "shop_db.v", "2:/v": "shop_db.v.replica-2", "3:/v": kept };
  assert.deepEqual(Anonymous, { shop_db: volumes });
  assert.deepEqual(Data.map(({ Name }) => Name), Object.values(volumes).sort());
  assert.deepEqual(Left, []);
});

Deno.test("the way back is refused if data cannot return to Compose", async () => {
  const lost = await shop(["rows"]);
  lost.lose("h2");
  assert.throws(() => plan(lost), /volume rows is on h2, which does not answer/);

  const shared = await shop(["rows"]);
  shared.create("other", ["rows"]);
  assert.throws(() => plan(shared), /other of another stack uses it/);

  const whole = await shop([OWN]);
  assert.throws(
    () => plan(whole, { [OWN]: "/srv/shop" }),
    /would replace the project's own folder/,
  );
});

Deno.test("replicas with their own data are refused, until one is left", async () => {
  const cluster = await shop(["rows"], { Mode: { Replicated: { Replicas: 2 } } });
  assert.throws(() => plan(cluster), /different data in volume rows on h1, h2/);
  cluster.scale("shop_db", 1);
  const volume = cluster.store.get("volume", "rows");
  const { Data, Left } = plan(cluster);
  assert.deepEqual(Data.map(({ NodeID }) => NodeID), [placeOfSlot(volume, "shop_db.1")!.NodeID]);
  assert(Left.every(({ Node }) => Node !== Data[0]!.Node));
});

Deno.test("a folder inside another one travels with it", async () => {
  const cluster = await shop([OWN]);
  cluster.create("shop_web", [`${OWN}/up`], { Labels, where: "==h2" });
  await cluster.run();
  assert.deepEqual(plan(cluster).Data.map(({ Inner }) => Inner), [[`${OWN}/up`]]);
});

Deno.test("a renamed folder keeps its slots, and the stack remembers its earlier path", async () => {
  const cluster = await shop([OWN], { where: "==h1" });
  const entry = { Service: "shop_db", Target: "/d", Path: "./data" };
  const use = (Source: string, renamed: { from: string; to: string }[]) =>
    cluster.write((tx) =>
      handBack(tx, { name: "shop", nodeId: "h1", data: [{ ...entry, Source }], renamed })
    );
  use(OWN, []);
  for (const _ of [1, 2]) use("/srv/shop/data", [{ from: OWN, to: "/srv/shop/data" }]);
  const { store } = cluster;
  assert.equal(store.get("volume", OWN), undefined);
  assert.equal(placeOfSlot(store.get("volume", "/srv/shop/data"), "shop_db.1")?.NodeID, "h1");
  assert.deepEqual(store.get("stack", "shop")!.Data[0]!.Earlier, [OWN]);
});
