import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import { Group } from "@/src/base/group.ts";
import { inOnePiece } from "@/src/base/one_piece.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { silentLogger } from "@/src/base/log.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { Image } from "../model/image.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ImageCall } from "../model/calls.ts";
import { LeaderImages } from "./leader_images.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { Faults } from "@/src/base/faults.ts";

const digest = (letter: string) => `sha256:${letter.repeat(64)}`;
const IMAGE = {
  ...{ ID: "web", Name: "shop/web", Digest: digest("a"), MediaType: "m", Size: 3 },
  ...{ Tags: ["latest"], Blobs: [{ Digest: digest("b"), Size: 5 }], Manifests: [] },
};

/**
 * Sets up two nodes, m1 (the leader) and m2, and one image. `Nodes` lists the nodes that store the
 * image.
 */
function world(Nodes: string[], refusal?: FleetError) {
  const store = new MemoryStore(FEATURES);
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
  const clock = new ManualClock();
  const faults = new Faults(clock);
  const opened: string[] = [];
  /** What the engine of m1 does when it is asked to store an image. */
  const engine: { store?: () => void } = {};
  const images = new LeaderImages({
    ...{ nodeId: "m1", store, clock, logger: { ...silentLogger, faults } },
    // A fake registry that serves a manifest listing layer b, but never delivers any layer.
    openPublic: (image) => {
      opened.push(image);
      if (image.startsWith("gone")) return Promise.reject(new FleetError("not-found", "404"));
      return Promise.resolve({
        ...{ head: assert.fail, config: assert.fail, tags: () => assert.fail() },
        manifest: () => {
          const [config, layer] = ["c", "b"].map((letter) => ({ digest: digest(letter), size: 5 }));
          const bytes = new TextEncoder().encode(JSON.stringify({ config, layers: [layer] }));
          const mediaType = "application/vnd.oci.image.manifest.v1+json";
          return Promise.resolve({ bytes, mediaType });
        },
        blob: async function* () {
          yield await new Promise<never>(() => {});
        },
      });
    },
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
      if (nodeId === "m1" && engine.store) {
        engine.store();
        const body = inOnePiece(new TextEncoder().encode('{"Result":true}\n'));
        return Promise.resolve({ status: 200, contentType: "application/json", body });
      }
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
    ...{ images, clock, opened, change, faults, engine },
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
  const facts = { isLogFull: true };
  const { ask } = world(["m2"], new FleetError("unavailable", "the log is full", { facts }));
  await assert.rejects(ask("m2", { ask: "put", image: IMAGE }), {
    kind: "unavailable",
    message: "the disk of m1 is full: the log is full",
  });
});

const service = (ID: string, image: string, previous = image) => {
  const [Spec, PreviousSpec] = [image, previous].map((Image) => ({
    TaskTemplate: { ContainerSpec: { Image } },
  }));
  return { ID, Spec, PreviousSpec } as Service;
};

Deno.test("images of services are fetched although no node asks, and rarely again after a failure", async () => {
  const { images, clock, opened, change } = world(["m1", "m2"]);
  const group = new Group();
  images.start(group);
  const [current, previous] = [`gone:2@${digest("e")}`, `gone:1@${digest("f")}`];
  change((tx) => {
    tx.create("service", service("pinned", current, previous));
    tx.create("service", service("tag", "gone:3", `127.0.0.1:2378/own@${digest("d")}`));
  });
  const pass = async (minutes: number) => {
    for (let i = 0; i < minutes; i++) await clock.advance(60_000);
  };
  await pass(60);
  assert.deepEqual(opened, [current, previous]);
  await pass(6 * 60);
  assert.deepEqual(opened, [current, previous, current, previous]);
  await group.stop();
});

Deno.test("images that no node asks for are fetched one at a time, once a second node runs", async () => {
  const { images, clock, opened, change, goesDown } = world(["m1", "m2"]);
  const [first, second] = [`nginx:2@${digest("e")}`, `nginx:1@${digest("f")}`];
  change((tx) => void tx.create("service", service("web", first, second)));
  goesDown("m2");
  const group = new Group();
  images.start(group);
  await clock.advance(120_000);
  assert.deepEqual(opened, []);
  change((tx) => tx.update("node", { ...tx.get("node", "m2")!, Status: { State: "ready" } }));
  await clock.advance(120_000);
  assert.deepEqual(opened, [first], "its layer never arrives");
  await group.stop();
});

Deno.test("a push waits some time for a node that has not reached the new leader yet", async () => {
  const endsAfter = async (State: "unknown" | "down", waitMs: number) => {
    const { images, ask, clock, change } = world(["m1"]);
    const becomes = (State: "unknown" | "down") =>
      change((tx) => tx.update("node", { ...tx.get("node", "m2")!, Status: { State } }));
    becomes("unknown");
    const group = new Group();
    images.start(group);
    let hasEnded = false;
    const push = ask("m1", { ask: "put", image: IMAGE }).then(() => hasEnded = true, () => {});
    await clock.advance(1_000);
    becomes(State);
    await clock.advance(waitMs);
    const result = hasEnded;
    await group.stop();
    await push;
    return result;
  };
  assert.equal(await endsAfter("unknown", 20_000), false);
  assert.equal(await endsAfter("unknown", 40_000), true);
  assert.equal(await endsAfter("down", 0), true);
});

Deno.test("a spare copy that fails is a fault, unless its node is down", async () => {
  const { images, clock, faults, goesDown } = world(["m1"]);
  const group = new Group();
  images.start(group);
  await clock.advance(300_000);
  assert.match(faults.listed()["image-uncopied"]!, /^m2: /);
  goesDown("m2");
  await clock.advance(300_000);
  assert.deepEqual(faults.listed(), {});
  await group.stop();
});

Deno.test("a node that asks for an image which only an engine has gets it at once", async () => {
  const { ask, change, engine } = world(["m1"]);
  const name = `gone:1@${digest("f")}`;
  const TaskTemplate = { ContainerSpec: { Image: name } };
  change((tx) => {
    tx.create("service", { ID: "web", Spec: { Name: "web", TaskTemplate } } as Service);
    tx.create("task", makeTask("task", { NodeID: "m1", Spec: TaskTemplate, RunningAt: "then" }));
  });
  assert.equal(await ask("m2", { ask: "share", name }), false, "no engine answers");
  const copy = { ID: "copy", Name: "docker.io/library/gone", Digest: digest("f"), Nodes: ["m1"] };
  engine.store = () => change((tx) => tx.create("image", { ...tx.get("image", "web")!, ...copy }));
  assert.equal(await ask("m2", { ask: "share", name }), true);
});
