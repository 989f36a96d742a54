import assert from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { FleetError } from "../../base/errors.ts";
import { Group } from "../../base/group.ts";
import { silentLogger } from "../../base/log.ts";
import { MemoryStore } from "../../core/store/memory_store.ts";
import { Transaction } from "../../core/store/transaction.ts";
import type { Image } from "../../model/image.ts";
import type { Node } from "../../model/node.ts";
import type { ImageCall } from "./calls.ts";
import { LeaderImages } from "./leader_images.ts";

const digest = (letter: string) => `sha256:${letter.repeat(64)}`;
const IMAGE = {
  ...{ ID: "web", Name: "shop/web", Digest: digest("a"), MediaType: "m", Size: 3 },
  ...{ Tags: ["latest"], Blobs: [{ Digest: digest("b"), Size: 5 }], Manifests: [] },
};

/** Nodes m1 (the leader) and m2, and an image that only the nodes in `Nodes` store. */
function world(Nodes: string[], refusal?: FleetError) {
  const store = new MemoryStore();
  const change = (act: (tx: Transaction) => void) => {
    const tx = new Transaction(store, 0);
    act(tx);
    store.apply(store.index + 1, tx.changes());
  };
  const node = { Spec: {}, Role: "manager", Status: { State: "ready" } };
  change((tx) => {
    for (const ID of ["m1", "m2"]) {
      tx.create("node", { ...node, ID, Description: { Images: {} } } as Node);
    }
    tx.create("image", { ...IMAGE, Nodes } as Omit<Image, "Version" | "CreatedAt" | "UpdatedAt">);
  });
  const images = new LeaderImages({
    ...{ nodeId: "m1", store, clock: new ManualClock(), logger: silentLogger },
    // A registry that sends the manifest of an image with the layer b, but never a layer.
    openPublic: () =>
      Promise.resolve({
        manifest: () => {
          const [config, layer] = ["c", "b"].map((letter) => ({ digest: digest(letter), size: 5 }));
          const bytes = new TextEncoder().encode(JSON.stringify({ config, layers: [layer] }));
          const mediaType = "application/vnd.oci.image.manifest.v1+json";
          return Promise.resolve({ bytes, mediaType });
        },
        blob: async function* () {
          yield await new Promise<never>(() => {});
        },
      }),
    files: {
      size: () => Promise.resolve(undefined),
      read: () => (async function* () {})(),
      put: async (_, bytes) => {
        for await (const _piece of bytes);
      },
      follow: () => (async function* () {})(),
      sweep: () => Promise.resolve(0),
    },
    credentialsOf: () => Promise.resolve(undefined),
    ask: (nodeId) => {
      if (nodeId !== "m2") return Promise.reject(new FleetError("unavailable", "no node"));
      const body = (async function* () {
        yield await Promise.resolve(new TextEncoder().encode("layer"));
      })();
      return Promise.resolve({ status: 200, contentType: "", body });
    },
    perform: () => refusal ? Promise.reject(refusal) : Promise.resolve({ id: IMAGE.ID } as never),
  });
  const { signal } = new AbortController();
  return {
    images,
    ask: (nodeId: string, call: ImageCall) => images.answer(nodeId, call, signal),
    goesDown: (id: string) =>
      change((tx) => tx.update("node", { ...tx.get("node", id)!, Status: { State: "down" } })),
  };
}

Deno.test("a file that no other running node has counts as missing, so that it is pushed again", async () => {
  const sizes = async ({ ask }: ReturnType<typeof world>) => [
    await ask("m1", { ask: "size", digest: digest("a") }),
    await ask("m1", { ask: "size", digest: digest("b") }),
  ];
  const given = world(["m2"]);
  assert.deepEqual(await sizes(given), [3, 5]);
  given.goesDown("m2");
  assert.deepEqual(await sizes(given), [undefined, undefined], "its only node is down");
  assert.deepEqual(await sizes(world(["removed"])), [undefined, undefined], "a restored backup");
  assert.deepEqual(await sizes(world(["m1"])), [undefined, undefined], "the disk was replaced");
});

Deno.test("an image that no running node has is unknown, whatever files the asking node has", async () => {
  const find = async ({ ask }: ReturnType<typeof world>) =>
    await ask("m1", { ask: "find", name: "shop/web", reference: "latest" }) !== undefined;
  const given = world(["m2"]);
  assert.equal(await find(given), true);
  given.goesDown("m2");
  assert.equal(await find(given), false);
  assert.equal(await find(world(["removed"])), false);
});

Deno.test("a push fails at once when the manager has stopped to lead", async () => {
  const { images, ask } = world(["m1"]);
  const group = new Group();
  images.start(group);
  await group.stop();
  const image = { ...IMAGE, Tag: "latest" };
  await assert.rejects(ask("m1", { ask: "put", image }), /does not lead any more/);
});

Deno.test("a layer that a node has does not wait for an image from elsewhere that has it, too", async () => {
  const { images, ask } = world(["m2"]);
  assert.equal(await ask("m1", { ask: "share", name: `nginx:1@${digest("f")}` }), true);
  let text = "";
  for await (const piece of images.read("m1", digest("b"), 0, new AbortController().signal)) {
    text += new TextDecoder().decode(piece);
  }
  assert.equal(text, "layer");
});

Deno.test("a push names the leader if the leader's disk is full", async () => {
  const { ask } = world(["m2"], new FleetError("unavailable", "no space left for the log"));
  await assert.rejects(ask("m2", { ask: "put", image: IMAGE }), {
    kind: "unavailable",
    message: "the disk of m1 is full: no space left for the log",
  });
});
