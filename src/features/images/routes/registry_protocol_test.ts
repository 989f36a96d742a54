import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { FleetError } from "@/src/base/errors.ts";
import type { PushedImage } from "../model/image.ts";
import type { LocalImage, LocalLayer, PackedImage } from "../model/local_image.ts";
import { whole } from "../handlers/bytes.ts";
import type { ClusterImages, ImageFiles, LocalImages } from "../handlers/ports.ts";
import { registryPath } from "../handlers/paths.ts";
import { registryApp } from "./registry_protocol.ts";

const encoder = new TextEncoder();
const MANIFEST = "application/vnd.docker.distribution.manifest.v2+json";
const MAX = 20_000_000;

const digestOf = (bytes: Uint8Array) =>
  `sha256:${createHash("sha256").update(bytes).digest("hex")}`;

// deno-lint-ignore require-await -- a stream that is there already
async function* stream(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes;
}

/**
 * Creates a fake node that stores its files in memory. `others` holds the files of the other nodes.
 */
function world(image?: LocalImage | PackedImage) {
  const own = new Map<string, Uint8Array<ArrayBuffer>>();
  const others = new Map<string, Uint8Array<ArrayBuffer>>();
  const uploads = new Map<string, Uint8Array<ArrayBuffer>>();
  const pushed: PushedImage[] = [];
  const early: string[] = [];
  const files: ImageFiles = {
    size: (digest) => Promise.resolve(own.get(digest)?.length),
    read: (digest, offset = 0, end) => stream(own.get(digest)!.slice(offset, end)),
    begin: () => {
      const id = crypto.randomUUID();
      uploads.set(id, new Uint8Array(0));
      return Promise.resolve(id);
    },
    uploaded: (id) => uploads.get(id)?.length,
    append: async (id, bytes) => {
      const [old, more] = [uploads.get(id)!, await whole(bytes, MAX)];
      const all = new Uint8Array(old.length + more.length);
      all.set(old);
      all.set(more, old.length);
      uploads.set(id, all);
      return all.length;
    },
    finish: async (id, digest) => {
      const bytes = uploads.get(id)!;
      uploads.delete(id);
      const found = digestOf(bytes);
      if (found !== (digest ?? found)) throw new FleetError("invalid", "digest mismatch");
      own.set(found, bytes);
      return found;
    },
    abandon: (id) => Promise.resolve(void uploads.delete(id)),
    put: async (digest, bytes) => void own.set(digest, await whole(bytes, MAX)),
  };
  const cluster: ClusterImages = {
    find: (name, reference) => {
      const image = pushed.findLast((one) =>
        one.Name === name && (one.Tag === reference || one.Digest === reference)
      );
      return Promise.resolve(image);
    },
    tags: () => Promise.resolve(pushed.flatMap(({ Tag }) => Tag ?? [])),
    size: (digest) => Promise.resolve(others.get(digest)?.length),
    read: (digest, offset) => stream(others.get(digest)!.slice(offset)),
    copyEarly: ({ name, upload }) => Promise.resolve(void early.push(`${name} ${upload}`)),
    push: (image) => Promise.resolve(void pushed.push(image)),
    remove: () => Promise.resolve(),
  };
  const local: LocalImages = {
    open: () => Promise.resolve(image!),
  };
  const app = registryApp({ files, cluster, local });
  const ask = async (method: string, path: string, body?: BodyInit, headers?: HeadersInit) =>
    await app.request(path, { method, ...(body ? { body } : {}), ...(headers ? { headers } : {}) });
  return { own, others, uploads, pushed, early, files, cluster, ask };
}

const codeOf = async (response: Response) =>
  ((await response.json()) as { errors: { code: string }[] }).errors[0]!.code;

Deno.test("a push as the classic engine does it: POST, PATCH, empty PUT", async () => {
  const { ask, own } = world();
  const layer = encoder.encode("a layer");
  const digest = digestOf(layer);
  assert.equal((await ask("HEAD", `/v2/a/b/blobs/${digest}`)).status, 404);
  const begun = await ask("POST", "/v2/a/b/blobs/uploads/");
  const place = begun.headers.get("location")!;
  assert.equal(begun.status, 202);
  assert.ok(begun.headers.get("docker-upload-uuid"));
  const sent = await ask("PATCH", place, layer);
  assert.deepEqual([sent.status, sent.headers.get("range")], [202, "0-6"]);
  const ended = await ask("PUT", `${place}?digest=${digest}`);
  assert.deepEqual([ended.status, ended.headers.get("docker-content-digest")], [201, digest]);
  assert.equal(own.size, 1);
  const head = await ask("HEAD", `/v2/a/b/blobs/${digest}`);
  assert.deepEqual([head.status, head.headers.get("content-length")], [200, "7"]);
  const part = await ask("GET", `/v2/a/b/blobs/${digest}`, undefined, { range: "bytes=2-4" });
  assert.deepEqual([part.status, await part.text()], [206, "lay"]);
  const nothing = await ask("GET", `/v2/a/b/blobs/${digest}`, undefined, { range: "bytes=7-" });
  assert.deepEqual([nothing.status, await nothing.text()], [206, ""], "an engine has all bytes");
  const beyond = await ask("GET", `/v2/a/b/blobs/${digest}`, undefined, { range: "bytes=8-" });
  assert.equal(beyond.status, 416);
});

Deno.test("a push as the containerd store does it: POST, PUT with everything", async () => {
  const { ask, own } = world();
  const layer = encoder.encode("a layer");
  const digest = digestOf(layer);
  const place = (await ask("POST", "/v2/a/blobs/uploads/")).headers.get("location")!;
  assert.equal((await ask("PUT", `${place}?digest=${digest}`, layer)).status, 201);
  assert.ok(own.has(digest));
  const wrong = (await ask("POST", "/v2/a/blobs/uploads/")).headers.get("location")!;
  const refused = await ask("PUT", `${wrong}?digest=${digest}`, encoder.encode("other"));
  assert.deepEqual([refused.status, await codeOf(refused)], [400, "DIGEST_INVALID"]);
  assert.equal((await ask("PATCH", wrong, layer)).status, 404, "the upload has ended");
});

Deno.test("an image is stored byte for byte, with the layers that only other nodes had", async () => {
  const { ask, own, others, pushed } = world();
  const [config, layer] = [encoder.encode("{}"), encoder.encode("far")];
  const far = digestOf(layer);
  own.set(digestOf(config), config);
  const manifest = encoder.encode(JSON.stringify({
    config: { digest: digestOf(config), size: 2 },
    layers: [{ digest: far, size: 3 }],
    unknown: [1],
  }));
  const headers = { "content-type": MANIFEST };
  const early = await ask("PUT", "/v2/web/manifests/1", manifest, headers);
  assert.deepEqual([early.status, await codeOf(early)], [400, "MANIFEST_BLOB_UNKNOWN"]);
  others.set(far, layer);
  const mounted = await ask("POST", `/v2/web/blobs/uploads/?mount=${far}&from=other`);
  assert.equal(mounted.status, 201, "the engine need not send it");
  assert.equal((await ask("PUT", "/v2/web/manifests/1", manifest, headers)).status, 201);
  assert.ok(own.has(far));
  assert.deepEqual([pushed[0]?.Tag, pushed[0]?.Blobs.length], ["1", 2]);
  const again = await ask("GET", "/v2/web/manifests/1");
  assert.deepEqual(new Uint8Array(await again.arrayBuffer()), manifest);
  assert.equal(again.headers.get("content-type"), MANIFEST);
  assert.deepEqual(await (await ask("GET", "/v2/web/tags/list")).json(), {
    name: "web",
    tags: ["1"],
  });
});

Deno.test("an image whose nodes are all gone is unknown, so that engines push it again", async () => {
  const { ask, others, pushed } = world();
  const manifest = encoder.encode("{}");
  const Digest = digestOf(manifest);
  const image = { Name: "web", Digest, MediaType: MANIFEST, Size: 2, Tag: "1" };
  pushed.push({ ...image, Blobs: [], Manifests: [] });
  const statuses = async () => [
    (await ask("HEAD", "/v2/web/manifests/1")).status,
    (await ask("GET", `/v2/web/manifests/${Digest}`)).status,
  ];
  assert.deepEqual(await statuses(), [404, 404]);
  others.set(Digest, manifest);
  assert.deepEqual(await statuses(), [200, 200]);
});

Deno.test("a large layer is copied while it arrives, once", async () => {
  const { ask, early } = world();
  const begin = async () => (await ask("POST", "/v2/a/blobs/uploads/")).headers.get("location")!;
  await ask("PATCH", await begin(), new Uint8Array(1_000_000));
  assert.deepEqual(early, []);
  const place = await begin();
  const part = new Uint8Array(5_000_000);
  for (const _ of [1, 2, 3]) assert.equal((await ask("PATCH", place, part)).status, 202);
  assert.deepEqual(early, [`a ${place.slice(place.lastIndexOf("/") + 1)}`]);
  const layer = new Uint8Array(9_000_000);
  await ask("PUT", `${await begin()}?digest=${digestOf(layer)}`, layer);
  assert.equal(early.length, 2, "a layer that comes in one PUT is copied early, too");
});

Deno.test("an engine shows why a push failed, and why a pull did", async () => {
  const { ask, files, cluster } = world();
  const begun = await ask("POST", "/v2/a/blobs/uploads/");
  const answerTo = async (error: FleetError) => {
    files.append = () => Promise.reject(error);
    const response = await ask("PATCH", begun.headers.get("location")!, "a layer");
    return [response.status, await codeOf(response)];
  };
  // The engine gives up after DENIED, and tries again after UNKNOWN.
  assert.deepEqual(await answerTo(new FleetError("conflict", "disk full")), [409, "DENIED"]);
  assert.deepEqual(await answerTo(new FleetError("unavailable", "no leader")), [400, "UNKNOWN"]);
  cluster.find = () => Promise.reject(new FleetError("unavailable", "no leader"));
  assert.equal((await ask("GET", "/v2/a/manifests/1")).status, 500);
});

Deno.test("a repository's name can contain words of the registry's protocol", () => {
  const path = (text: string) => registryPath(`/v2/${text}`);
  assert.deepEqual(path("shop/tags/manifests/1"), {
    kind: "manifest",
    name: "shop/tags",
    reference: "1",
  });
  assert.deepEqual(path("blobs/tags/list"), { kind: "tags", name: "blobs" });
  assert.deepEqual(path("a/blobs/uploads/"), { kind: "uploads", name: "a" });
});

Deno.test("missing images and unknown paths are refused", async () => {
  const { ask } = world();
  assert.deepEqual(await (await ask("GET", "/v2/")).json(), {});
  const missing = await ask("GET", "/v2/web/manifests/nope");
  assert.deepEqual([missing.status, await codeOf(missing)], [404, "MANIFEST_UNKNOWN"]);
  for (const path of ["/", "/v2/Web/tags/list", "/v2/a//tags/list", "/v2/a/blobs/sha256:1"]) {
    assert.equal((await ask("GET", path)).status, 404, path);
  }
  assert.equal((await ask("POST", "/v2/web/manifests/1")).status, 405);
});

/**
 * An image whose layers are plain strings. Packing the layer "broken" fails after its first bytes.
 */
function localImage(texts: readonly string[], knownAs: Record<string, string[]> = {}) {
  const remembered: Record<string, string> = {};
  const layers = texts.map((text): LocalLayer => ({
    id: text,
    knownAs: knownAs[text] ?? [],
    async *pack() {
      yield* stream(encoder.encode(text));
      if (text === "broken") throw new FleetError("unimplemented", "cannot be read");
    },
    remember: (digest) => remembered[text] = digest,
  }));
  const config = encoder.encode("{}");
  return { id: digestOf(config), config, layers, remembered };
}

Deno.test("an import sends each layer that the cluster lacks once, and keeps the layers' order", async () => {
  const base = encoder.encode("base, as another node has it");
  const [lost, kept, top] = [new Uint8Array(1), base, encoder.encode("top")].map(digestOf);
  const image = localImage(["top", "base", "top"], { base: [lost!, kept!] });
  const { ask, others, pushed } = world(image);
  others.set(kept!, base);
  assert.deepEqual(await (await ask("POST", "/v2/a/b/import/1")).json(), {
    Result: { Sent: 1, Known: 1 },
  });
  assert.deepEqual(pushed.map(({ Name, Tag }) => `${Name}:${Tag}`), ["a/b:1"]);
  const manifest = await (await ask("GET", "/v2/a/b/manifests/1")).json();
  assert.equal(manifest.config.digest, image.id);
  assert.deepEqual(manifest.layers.map(({ digest }: { digest: string }) => digest), [
    top,
    kept,
    top,
  ]);
  assert.deepEqual(image.remembered, { top, base: kept });
});

Deno.test("an import does not take a layer's size from a truncated file", async () => {
  const base = encoder.encode("base");
  const { ask, own, others, pushed } = world(localImage(["base"], { base: [digestOf(base)] }));
  own.set(digestOf(base), base.slice(0, 1));
  others.set(digestOf(base), base);
  await (await ask("POST", "/v2/a/import/1")).json();
  assert.deepEqual(pushed[0]!.Blobs.at(-1), { Digest: digestOf(base), Size: 4 });
});

Deno.test("an import that fails in a layer leaves no upload and no image", async () => {
  const { ask, uploads, pushed } = world(localImage(["base", "broken"]));
  assert.deepEqual(await (await ask("POST", "/v2/a/import/1")).json(), {
    Problem: "cannot be read",
    Kind: "unimplemented",
  });
  assert.deepEqual([uploads.size, pushed], [0, []]);
});

Deno.test("an import keeps the version of a layer that the tag has now", async () => {
  const [byFleet, byEngine] = [encoder.encode("packed by fleet"), encoder.encode("by the engine")];
  const [first, second] = [digestOf(byFleet), digestOf(byEngine)];
  const image = localImage(["base"], { base: [first, second] });
  const { ask, own, pushed } = world(image);
  const importAs = async (tag: string) => {
    await (await ask("POST", `/v2/a/import/${tag}`)).json();
    return pushed.at(-1)!.Digest;
  };
  own.set(second, byEngine);
  const before = await importAs("1");
  own.set(first, byFleet);
  assert.notEqual(await importAs("2"), before);
  assert.equal(await importAs("1"), before);
  // The layer's preferred version must stay `first`, because the image with tag 2 uses it.
  assert.deepEqual(image.remembered, { base: first });
});

const INDEX = "application/vnd.oci.image.index.v1+json";

/** An index in containerd's store, with two platforms that share a layer, and an attestation. */
function packedImage() {
  const content = new Map<string, Uint8Array<ArrayBuffer>>();
  const add = (value: unknown, mediaType = "layer") => {
    const bytes = encoder.encode(JSON.stringify(value));
    content.set(digestOf(bytes), bytes);
    return { mediaType, digest: digestOf(bytes), size: bytes.length };
  };
  const manifest = (config: string, ...layers: unknown[]) =>
    add({ mediaType: MANIFEST, config: add({ config }), layers });
  const [base, armLayer] = [add("base"), add("arm")];
  const amd = manifest("amd", base, add("amd"));
  const arm = manifest("arm", base, armLayer);
  const attestation = manifest("none", add("provenance", "application/vnd.in-toto+json"));
  const { digest } = add({ mediaType: INDEX, manifests: [amd, arm, attestation] });
  const image: PackedImage = {
    digest,
    size: (file) => Promise.resolve(content.get(file)?.length),
    read: (file) => stream(content.get(file)!),
  };
  const node = world(image);
  const run = async () => await (await node.ask("POST", "/v2/a/import/1")).json();
  return { ...node, run, content, digest, base, armLayer, amd, arm, attestation };
}

Deno.test("an import from containerd's store keeps the index, and skips stored layers", async () => {
  const { run, own, others, pushed, content, digest, base, amd, arm, attestation } = packedImage();
  others.set(base.digest, content.get(base.digest)!);
  assert.deepEqual(await run(), { Result: { Sent: 3, Known: 1 } });
  assert.deepEqual(own, content);
  const listed = [amd.digest, arm.digest, attestation.digest];
  assert.deepEqual(pushed.map(({ Digest }) => Digest), [...listed, digest]);
  assert.deepEqual(pushed.map(({ Tag }) => Tag), [undefined, undefined, undefined, "1"]);
  assert.deepEqual(pushed.at(-1)!.Manifests, listed);
  assert.deepEqual(await run(), { Result: { Sent: 0, Known: 4 } });
});

Deno.test("if the engine has only one platform of an index, this platform gets the tag", async () => {
  const { run, pushed, content, armLayer, amd } = packedImage();
  content.delete(armLayer.digest);
  assert.deepEqual(await run(), { Result: { Sent: 2, Known: 0 } });
  assert.deepEqual(pushed.map(({ Digest, Tag }) => [Digest, Tag]), [[amd.digest, "1"]]);
});

Deno.test("an import leaves an incomplete or damaged index to the engine", async () => {
  const faults: Record<string, (node: ReturnType<typeof packedImage>) => unknown> = {
    "no platform is complete": ({ content, base }) => content.delete(base.digest),
    "a layer is cut off": ({ content, base }) => content.set(base.digest, new Uint8Array(0)),
    "a manifest is damaged": ({ content, amd, arm }) =>
      content.set(amd.digest, content.get(arm.digest)!),
    "the cluster has more platforms": ({ content, others, digest, arm }) => {
      content.delete(arm.digest);
      others.set(digest, content.get(digest)!);
    },
  };
  for (const [fault, cause] of Object.entries(faults)) {
    const node = packedImage();
    cause(node);
    assert.deepEqual([(await node.run()).Kind, node.pushed], ["unimplemented", []], fault);
  }
});

Deno.test("an import refuses a layer of containerd that does not match its digest", async () => {
  const { run, content, base, pushed, uploads, own } = packedImage();
  content.set(base.digest, encoder.encode('"vase"'));
  assert.match((await run()).Problem, /digest mismatch/);
  assert.deepEqual([pushed, uploads.size, own.has(base.digest)], [[], 0, false]);
});

Deno.test("the file of a removed manifest is not found by containerd's second try under /blobs", async () => {
  const { ask, own } = world();
  const manifest = encoder.encode("{}");
  own.set(digestOf(manifest), manifest);
  const status = async (accept: string) =>
    (await ask("HEAD", `/v2/a/blobs/${digestOf(manifest)}`, undefined, { accept })).status;
  assert.equal(await status(`${MANIFEST}, application/vnd.oci.image.index.v1+json, */*`), 404);
  assert.equal(await status(`${MANIFEST}, */*`), 200);
});
