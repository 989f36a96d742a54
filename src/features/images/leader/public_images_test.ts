import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { controlContext } from "@/tests/support/control_context.ts";
import { FleetError } from "@/src/base/errors.ts";
import { inOnePiece } from "@/src/base/one_piece.ts";
import { silentLogger } from "@/src/base/log.ts";
import type { PushedImage } from "../model/image.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { PublicImages } from "./public_images.ts";

const digest = (letter: string) => `sha256:${letter.repeat(64)}`;
const bytes = (value: unknown) => new TextEncoder().encode(JSON.stringify(value));
const INDEX = "application/vnd.oci.image.index.v1+json";
const MANIFEST = "application/vnd.oci.image.manifest.v1+json";
const IMAGE = `nginx:1@${digest("f")}`;
const NAME = "docker.io/library/nginx";

/** A registry with an image for three platforms, and a cluster of x86-64 nodes. */
function world(nodes = 2, more: readonly object[] = []) {
  const { tx } = controlContext();
  for (let i = 0; i < nodes; i++) {
    tx.create("node", {
      ID: `n${i}`,
      Spec: {},
      Role: "manager",
      Status: { State: "ready" },
      Description: { Platform: { Architecture: "x86_64", OS: "linux" } },
    } as Node);
  }
  const variant = (letter: string, architecture: string) => ({
    digest: digest(letter),
    size: 1,
    platform: { os: "linux", architecture },
  });
  const manifests = [variant("a", "amd64"), variant("b", "arm64"), variant("c", "s390x"), ...more];
  const layers = [{ digest: digest("e"), size: 5 }];
  const asked: string[] = [];
  const arrival = Promise.withResolvers<void>();
  const stored = new Map<string, true>();
  const put: PushedImage[] = [];
  const clock = new ManualClock();
  const registry = { isAway: false };
  const images = new PublicImages({
    store: tx,
    clock,
    logger: silentLogger,
    files: {
      size: (file) => Promise.resolve(stored.has(file) ? 1 : undefined),
      read: () => inOnePiece(bytes({ manifests })),
      put: async (file, content) => {
        for await (const _ of content);
        stored.set(file, true);
      },
      follow: () => (async function* () {})(),
      sweep: () => Promise.resolve(0),
    },
    open: (_image, auth) => {
      asked.push("open");
      if (auth === "expired") return Promise.reject(new FleetError("unauthorized", "status 401"));
      if (registry.isAway) return Promise.reject(new Error("away"));
      return Promise.resolve({
        manifest: (wanted) => {
          asked.push(wanted[7]!);
          if (wanted === digest("0")) return Promise.reject(new FleetError("not-found", "404"));
          const isIndex = wanted === digest("f");
          const content = isIndex
            ? { manifests }
            : { config: { digest: digest("d"), size: 2 }, layers };
          return Promise.resolve({ bytes: bytes(content), mediaType: isIndex ? INDEX : MANIFEST });
        },
        async *blob(wanted) {
          asked.push(wanted[7]!);
          await arrival.promise;
          yield bytes("x");
        },
      });
    },
    put: (image) => Promise.resolve(void put.push(image)),
  });
  return {
    images,
    asked,
    arrival,
    stored,
    put,
    clock,
    registry,
    tx,
    Size: bytes({ manifests }).length,
  };
}

Deno.test("an image is fetched once, for the cluster's platforms, and can be pulled meanwhile", async () => {
  const { images, asked, arrival, put } = world();
  deepStrictEqual(
    await Promise.all([images.ensure(IMAGE, undefined), images.ensure(IMAGE, undefined)]),
    [
      true,
      true,
    ],
  );
  strictEqual(images.find(NAME, digest("f"))?.Manifests.length, 3);
  strictEqual(images.size(digest("e")), 5);
  strictEqual(images.has({ name: NAME, reference: digest("f") }, digest("e")), true);
  const layer = images.arrived(digest("e"));
  strictEqual(put.length, 0, "not before it is complete");
  arrival.resolve();
  await layer;
  strictEqual(await images.ensure(IMAGE, undefined), true);
  deepStrictEqual(asked.toSorted(), ["a", "d", "e", "f", "open"]);
});

Deno.test("an image whose nodes are all gone is fetched again", async () => {
  const { images, asked, tx } = world();
  const image = { Name: NAME, Digest: digest("f"), MediaType: INDEX, Size: 1, Tags: [], Blobs: [] };
  const id = tx.create("image", { ...image, ID: "i", Manifests: [], Nodes: ["n0"] }).ID;
  strictEqual(await images.ensure(IMAGE, undefined), true);
  deepStrictEqual(asked, [], "n0 has it");
  tx.update("image", { ...tx.get("image", id)!, Nodes: ["gone"] });
  strictEqual(await images.ensure(IMAGE, undefined), true);
  strictEqual(asked[0], "open");
});

Deno.test("after a registry has failed, the engines pull images themselves for a minute", async () => {
  const { images, asked, clock, registry } = world();
  registry.isAway = true;
  strictEqual(await images.ensure(IMAGE, undefined), false);
  strictEqual(await images.ensure(IMAGE, undefined), false);
  strictEqual(asked.length, 1);
  await clock.advance(61_000);
  registry.isAway = false;
  strictEqual(await images.ensure(IMAGE, undefined), true);
});

Deno.test("on a single node, and for tags that can change, the engines pull images themselves", async () => {
  const { images: alone, asked } = world(1);
  strictEqual(await alone.ensure(IMAGE, undefined), false);
  strictEqual(await world().images.ensure("nginx:1", undefined), false);
  deepStrictEqual(asked, []);
});

Deno.test("a reader that waits for a layer gets an error if it does not arrive", async () => {
  const { images, arrival } = world();
  await images.ensure(IMAGE, undefined);
  const layer = images.arrived(digest("e"));
  arrival.reject(new Error("cut"));
  await rejects(layer, /cut/);
});

Deno.test("an image is fetched with the cluster's login if the service's login has expired", async () => {
  strictEqual(await world().images.ensure(IMAGE, "expired"), true);
});

const attestation = (letter: string, subject: string) => ({
  digest: digest(letter),
  size: 1,
  platform: { os: "unknown", architecture: "unknown" },
  annotations: { "vnd.docker.reference.digest": digest(subject) },
});

Deno.test("a copy has the attestations of its platforms, if the registry has them", async () => {
  const { images } = world(2, [
    attestation("0", "a"),
    attestation("1", "a"),
    attestation("2", "b"),
  ]);
  strictEqual(await images.ensure(IMAGE, undefined), true);
  deepStrictEqual([..."012"].filter((letter) => images.find(NAME, digest(letter))), ["1"]);
});

Deno.test("a copy spends no pull on attestations while all engines are older than 29", async () => {
  const { images, tx, asked } = world(2, [attestation("1", "a")]);
  for (const node of [...tx.all("node")]) {
    const Description = { ...node.Description, Engine: { EngineVersion: "28.5.2" } };
    tx.update("node", { ...node, Description });
  }
  await images.ensure(IMAGE, undefined);
  deepStrictEqual(asked.slice(0, 4), ["open", "f", "a", "d"]);
});

Deno.test("an incomplete copy is completed, and stays in use while its registry is away", async () => {
  const { images, tx, registry, clock, asked, Size } = world(2, [attestation("1", "a")]);
  const image = { Name: NAME, MediaType: INDEX, Size, Tags: [], Blobs: [], Nodes: ["n0"] };
  tx.create("image", {
    ...image,
    ID: "f",
    Digest: digest("f"),
    Manifests: [..."abc1"].map(digest),
  });
  tx.create("image", { ...image, ID: "a", Digest: digest("a"), Manifests: [] });
  registry.isAway = true;
  strictEqual(await images.ensure(IMAGE, undefined), true);
  await clock.advance(120_000);
  strictEqual(await images.ensure(IMAGE, undefined), true);
  deepStrictEqual(asked, ["open"]);
  registry.isAway = false;
  await clock.advance(3_600_000);
  await images.ensure(IMAGE, undefined);
  strictEqual(images.find(NAME, digest("1"))?.Digest, digest("1"));
});

Deno.test("a copy that lacks only other platforms needs no registry", async () => {
  const { images, tx, asked, Size } = world();
  const image = { Name: NAME, MediaType: INDEX, Size, Tags: [], Blobs: [], Nodes: ["n0"] };
  tx.create("image", { ...image, ID: "f", Digest: digest("f"), Manifests: [..."abc"].map(digest) });
  tx.create("image", { ...image, ID: "a", Digest: digest("a"), Manifests: [] });
  deepStrictEqual([await images.ensure(IMAGE, undefined), asked], [true, []]);
});
