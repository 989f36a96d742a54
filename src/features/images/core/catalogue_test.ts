import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { mayStandIn } from "../model/stand_in.ts";
import { CONTROL_NOW, controlContext } from "@/tests/support/control_context.ts";
import type { PushedImage } from "../model/image.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { placeImage, putImage, recordRescue, removeImage } from "./control.ts";
import { ownImages, savedImage } from "../model/own_images.ts";
import { rescuedImage, rescueName, rescueTag } from "../model/rescued_image.ts";
import { createService } from "@/src/core/control/services.ts";
import { earlyPlaces, mayHave, nextCopy } from "./catalogue.ts";
import { listImages, lookUpImage, supersededImages, unneededImages } from "./listing.ts";
import { clusterReference, IMAGE_REGISTRY } from "@/src/model/images/cluster_image.ts";

const digest = (letter: string) => `sha256:${letter.repeat(64)}`;

function world() {
  const context = controlContext();
  const { tx } = context;
  const node = (ID: string, more: Partial<Node> = {}) =>
    tx.create("node", {
      ID,
      Spec: {},
      Role: "worker",
      Status: { State: "ready" },
      Description: {
        Hostname: ID,
        Images: {},
      },
      ...more,
    } as Node);
  node("m1", { Role: "manager" });
  for (const id of ["w1", "w2"]) node(id);
  const push = (letter: string, more: Partial<PushedImage> = {}, nodeId = "m1") => {
    const image = {
      Name: "shop/web",
      Digest: digest(letter),
      MediaType: "m",
      Size: 1,
      Tag: "latest",
      Blobs: [{ Digest: digest(`${letter}`).replace(/.$/, "0"), Size: 10 }],
      Manifests: [],
      ...more,
    };
    return putImage(context, { image, nodeId }).id;
  };
  const use = (name: string, image: string) =>
    createService(context, {
      spec: { Name: name, TaskTemplate: { ContainerSpec: { Image: image } } },
    }).id;
  return { context, tx, node, push, use };
}

const free = { copying: () => 0, isBlocked: () => false, leaderId: "m1" };

Deno.test("a tag belongs to the image that was pushed last", () => {
  const { tx, push } = world();
  const [old, now] = [push("a"), push("b")];
  deepStrictEqual([tx.get("image", old)?.Tags, tx.get("image", now)?.Tags], [[], ["latest"]]);
  strictEqual(push("b", {}, "w1"), now, "the same bytes are one image");
  deepStrictEqual(tx.get("image", now)?.Nodes, ["m1", "w1"]);
  strictEqual(lookUpImage(tx, "shop/web").image.ID, now);
  strictEqual(lookUpImage(tx, `${IMAGE_REGISTRY}/shop/web@${digest("a")}`).image.ID, old);
});

Deno.test("a worker cannot replace an image that was pushed on another node", () => {
  const { push } = world();
  push("a");
  throws(() => push("b", {}, "w1"), /pushed on another node, and w1 is a worker: push it on a man/);
  push("c", { Name: "own" }, "w1");
  push("d", { Name: "own" }, "w1");
});

Deno.test("a worker that pushes another node's image again does not become its owner", () => {
  const { tx, push } = world();
  const id = push("a");
  push("a", {}, "w1");
  strictEqual(tx.get("image", id)?.PushedOn, "m1");
  throws(() => push("b", {}, "w1"), /pushed on another node/);
});

Deno.test("a malformed report about an image is refused", () => {
  const { push } = world();
  for (const more of [{ Name: "a b" }, { Tag: "a/b" }, { Manifests: ["x"] }]) {
    throws(() => push("a", more, "w1"), /malformed image/);
  }
});

Deno.test("a worker gets only images of its own tasks, whatever images it claims to store", () => {
  const { tx, push, context } = world();
  const id = push("a");
  const layer = tx.get("image", id)!.Blobs[0]!.Digest;
  strictEqual(mayHave(tx, "w1", layer), false);
  const Image = `${IMAGE_REGISTRY}/shop/web:latest@${digest("a")}`;
  const task = {
    ID: "t",
    NodeID: "w1",
    Spec: { ContainerSpec: { Image } },
    Status: { State: "running" },
  } as unknown as Task;
  tx.create("task", task);
  deepStrictEqual([mayHave(tx, "w1", layer), mayHave(tx, "w2", layer)], [true, false]);
  placeImage(context, { id, nodeId: "w2", isThere: true });
  strictEqual(mayHave(tx, "w2", layer), false);
});

Deno.test("a worker gets the new image of its service while a safe update prepares", () => {
  const { tx, push, context } = world();
  const layer = tx.get("image", push("a"))!.Blobs[0]!.Digest;
  const specWith = (Image: string) => ({ Name: "web", TaskTemplate: { ContainerSpec: { Image } } });
  createService(context, { spec: specWith("old") });
  const { ID: ServiceID, Spec } = tx.byName("service", "web")!;
  const Status = { State: "running" };
  tx.create("task", { ID: "t", NodeID: "w1", ServiceID, Spec: Spec.TaskTemplate, Status } as Task);
  const spec = specWith(`${IMAGE_REGISTRY}/shop/web:latest@${digest("a")}`);
  const Wish = JSON.stringify({
    ...{ name: "shop", author: "", services: [], version: { File: "", Warnings: [], Output: "" } },
    writes: [{ method: "service.update", args: { id: ServiceID, version: 0, spec } }],
  });
  tx.create("job", { ID: "j", Kind: "update", Stack: "shop", Step: "prepare", Wish } as never);
  deepStrictEqual([mayHave(tx, "w1", layer), mayHave(tx, "w2", layer)], [true, false]);
});

Deno.test("each image is on two nodes: managers first, then nodes with images of the same repository", () => {
  const { context, tx, push, node } = world();
  const id = push("a", {}, "w2");
  const next = () => nextCopy(tx, tx.all("image"), CONTROL_NOW, free)?.node.ID;
  strictEqual(next(), "m1");
  placeImage(context, { id, nodeId: "m1", isThere: true });
  strictEqual(next(), undefined);
  const changed = push("b", { Blobs: [...tx.get("image", id)!.Blobs] });
  strictEqual(next(), "w2", "w2 has the last file");
  placeImage(context, { id: changed, nodeId: "w2", isThere: true });
  const lost = tx.get("node", "w2")!;
  const down = (minutes: number) => ({
    ...lost,
    Status: { State: "down" as const },
    DownSince: timeText(CONTROL_NOW - minutes * 60_000),
  });
  tx.update("node", down(1));
  strictEqual(next(), undefined, "a restart makes no copies");
  tx.update("node", down(11));
  strictEqual(next(), "w1");
  node("w3", { Description: { Hostname: "w3", Images: { Problem: "disk" } } });
  const blocked = { ...free, isBlocked: (_: string, nodeId: string) => nodeId === "w1" };
  strictEqual(nextCopy(tx, tx.all("image"), CONTROL_NOW, blocked), undefined);
});

Deno.test("layers are copied early to the node that will store the image, in a small cluster to all nodes", () => {
  const { tx, node, push } = world();
  const early = (pusher: string) => earlyPlaces(tx, { name: "shop/web" }, pusher, "m1");
  deepStrictEqual(early("w1"), ["m1", "w2"]);
  const places = early("m1");
  deepStrictEqual(places.toSorted(), ["w1", "w2"]);
  node("w3");
  const [place, ...others] = early("m1");
  deepStrictEqual(others, []);
  push("a");
  strictEqual(nextCopy(tx, tx.all("image"), CONTROL_NOW, free)?.node.ID, place);
});

Deno.test("an image that no running node has is not copied, so that it does not hold up others", () => {
  const { context, tx, push } = world();
  const [gone, here] = [push("a", {}, "w1"), push("b", { Name: "other" }, "w2")];
  placeImage(context, { id: gone, nodeId: "w1", isThere: false });
  const next = () => nextCopy(tx, tx.all("image"), CONTROL_NOW, free)?.image.ID;
  strictEqual(next(), here);
  placeImage(context, { id: gone, nodeId: "w1", isThere: true });
  strictEqual(next(), gone);
  tx.update("node", { ...tx.get("node", "w1")!, Status: { State: "down" } });
  strictEqual(next(), here);
});

Deno.test("the parts of an index come to the same node, also when they are copied at once", () => {
  const { tx, push } = world();
  const part = push("a", { Name: "multi", Tag: undefined as never });
  const index = push("b", { Name: "multi", Blobs: [], Manifests: [digest("a")] });
  const nodes = [part, index].map((id) =>
    nextCopy(tx, [tx.get("image", id)!], CONTROL_NOW, free)?.node.ID
  );
  strictEqual(nodes[0], nodes[1]);
});

Deno.test("an image that a service runs or can roll back to is not removed", () => {
  const { context, tx, push, use } = world();
  const id = push("a");
  const service = use("web", `${IMAGE_REGISTRY}/shop/web@${digest("a")}`);
  throws(() => removeImage(context, { id, force: false }), /needed by web/);
  const unneeded = (all: boolean) => unneededImages(tx, all, CONTROL_NOW).length;
  strictEqual(unneeded(true), 0);
  deepStrictEqual(listImages(tx)[0]?.Services, ["web"]);
  tx.remove("service", service);
  strictEqual(unneeded(false), 0, "the image has a tag");
  strictEqual(unneeded(true), 1);
  strictEqual(unneededImages(tx, true, CONTROL_NOW - 1).length, 0, "the image is new");
  removeImage(context, { id, force: false });
  strictEqual(tx.count("image"), 0);
});

Deno.test("on a full disk, old builds are removed, but neither the newest one nor images that services need", () => {
  const { tx, push, use } = world();
  // All images have the same age here, so the image whose id sorts first counts as the newest.
  const [, needed, old] = ["a", "b", "c"].map((letter) => push(letter, { Tag: `v${letter}` }));
  const found = (nodeId: string, beforeMs = CONTROL_NOW) =>
    supersededImages(tx, nodeId, beforeMs).map(({ ID }) => ID);
  deepStrictEqual(found("m1"), [needed, old]);
  use("web", `${IMAGE_REGISTRY}/shop/web:vb@${digest("b")}`);
  deepStrictEqual(found("m1"), [old]);
  deepStrictEqual([found("w1"), found("m1", CONTROL_NOW - 1)], [[], []]);
});

Deno.test("an image index is listed as one image, and is removed with the images of its platforms", () => {
  const { context, tx, push } = world();
  const part = push("a", { Name: "multi", Tag: undefined as never });
  const index = push("b", { Name: "multi", Blobs: [], Manifests: [digest("a")] });
  const [row, ...more] = listImages(tx);
  deepStrictEqual([row?.ID, row?.Size, more.length], [index, 12, 0]);
  removeImage(context, { id: index, tag: "latest", force: false });
  strictEqual(tx.get("image", part), undefined);
});

Deno.test("an image that an index contains loses only its tags", () => {
  const { context, tx, push } = world();
  const part = push("a", { Name: "multi", Tag: "amd64" });
  const index = push("b", { Name: "multi", Blobs: [], Manifests: [digest("a")] });
  removeImage(context, { id: part, tag: "amd64", force: false });
  deepStrictEqual(tx.get("image", part)?.Tags, []);
  throws(() => removeImage(context, { id: part, force: false }), /is a part of multi:latest/);
  removeImage(context, { id: index, tag: "latest", force: false });
  strictEqual(tx.count("image"), 0);
});

Deno.test("an image that an index contains keeps a tag that a service needs", () => {
  const { context, tx, push, use } = world();
  const part = push("a", { Name: "multi", Tag: "amd64" });
  push("b", { Name: "multi", Blobs: [], Manifests: [digest("a")] });
  use("all", `${IMAGE_REGISTRY}/multi:latest`);
  use("web", `${IMAGE_REGISTRY}/multi:amd64`);
  throws(() => removeImage(context, { id: part, tag: "amd64", force: false }), /needed by web \(/);
  removeImage(context, { id: part, tag: "amd64", force: true });
  deepStrictEqual(tx.get("image", part)?.Tags, []);
});

Deno.test("a full disk does not take the tags of images that an index contains", () => {
  const { tx, push } = world();
  push("b", { Name: "multi", Blobs: [], Manifests: [digest("a")] });
  push("a", { Name: "multi", Tag: "amd64" });
  deepStrictEqual(supersededImages(tx, "m1", CONTROL_NOW), []);
});

Deno.test("an image that is named without its tag or digest is refused with its full name", () => {
  const { tx, push } = world();
  push("a", { Name: "docker.io/library/nginx", Tag: undefined as never });
  push("b", { Tag: "2" });
  const look = (name: string) => () => lookUpImage(tx, `${IMAGE_REGISTRY}/${name}`);
  throws(look("docker.io/library/nginx"), /: write docker\.io\/library\/nginx@sha256:aaa/);
  throws(look("shop/web"), /: write shop\/web:2$/);
  throws(look("other"), /: see fleet image ls$/);
});

Deno.test("every image name has a valid counterpart in the cluster's registry", () => {
  const names = ["web", "shop/My_Web:2", "localhost:5000/a:1", "ghcr.io/a/web:2@sha256:ab"];
  deepStrictEqual(names.map((name) => clusterReference(name).slice(IMAGE_REGISTRY.length)), [
    "/web",
    "/shop/my_web:2",
    "/localhost-5000/a:1",
    "/ghcr.io/a/web:2",
  ]);
});

Deno.test("a built image is not pruned while a version of a stack needs it", () => {
  const { context, tx, push } = world();
  const id = push("a");
  push("b");
  const Image = `${IMAGE_REGISTRY}/shop/web:latest@${digest("a")}`;
  const isNeeded = () => {
    deepStrictEqual(unneededImages(tx, false, Infinity), []);
    throws(() => removeImage(context, { id, force: false }), /is needed by shop_web/);
  };
  tx.create("version", {
    ...{ ID: "shop.1", Stack: "shop", Number: 1, Time: "", Author: "", File: "" },
    ...{ Warnings: [], Output: "" },
    Parts: { Services: [{ Name: "shop_web", Image, Platforms: [] }], Files: [] },
  });
  isNeeded();
  tx.remove("version", "shop.1");
  deepStrictEqual(unneededImages(tx, false, Infinity).map(({ ID }) => ID), [id]);
});

Deno.test("a pushed image stands in for its name, but not for a public image or in another stack", () => {
  const { context, tx, use } = world();
  const stack = (name: string) => ({ "com.docker.stack.namespace": name });
  const TaskTemplate = { ContainerSpec: { Image: clusterReference("nginx:1") } };
  createService(context, { spec: { Name: "shop_web", Labels: stack("shop"), TaskTemplate } });
  use("cache", `redis:7@${digest("a")}`);
  const allowed = (name: string) =>
    ["solo:1", "nginx:1", "shop/api:1", "redis:7"].filter((one) =>
      mayStandIn(tx, one, stack(name))
    );
  deepStrictEqual(allowed("blog"), ["solo:1"]);
  deepStrictEqual(allowed("shop"), ["solo:1", "nginx:1", "shop/api:1"]);
});

Deno.test("a rescued copy replaces an image whose digest it does not have", () => {
  const { context, tx, push, use } = world();
  const image = `redis:7@${digest("a")}`;
  const name = rescueName(image);
  use("cache", image);
  deepStrictEqual(ownImages(tx), []);
  const rescue = (letter: string): string => {
    const id = push(letter, { Name: name, Tag: rescueTag(digest(letter)) });
    recordRescue(context, { image, name, digest: digest(letter) });
    return id;
  };
  const first = rescue("b");
  deepStrictEqual(tx.get("image", first)?.Tags, []);
  deepStrictEqual(ownImages(tx).map((own) => [own.digest, own.services]), [[digest("b"), [
    "cache",
  ]]]);
  deepStrictEqual(unneededImages(tx, false, Infinity), []);
  strictEqual(savedImage(tx, { image })?.IsRescued, true);

  rescue("c");
  deepStrictEqual(ownImages(tx).map((own) => own.digest), [digest("c")]);
  deepStrictEqual(unneededImages(tx, false, Infinity).map(({ ID }) => ID), [first]);
});

Deno.test("a pushed tag does not make an image a rescued copy", () => {
  const { tx, push, use } = world();
  const image = `redis:7@${digest("a")}`;
  use("cache", image);
  push("b", { Name: rescueName(image), Tag: rescueTag(digest("a")) }, "w1");
  strictEqual(rescuedImage(tx, image), undefined);
  deepStrictEqual(ownImages(tx), []);
});
