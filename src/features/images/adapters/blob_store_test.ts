import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { BlobStore } from "./blob_store.ts";

const encoder = new TextEncoder();
const digestOf = (text: string) => `sha256:${createHash("sha256").update(text).digest("hex")}`;

// deno-lint-ignore require-await -- all pieces exist already
async function* pieces(...texts: string[]): AsyncGenerator<Uint8Array> {
  for (const text of texts) yield encoder.encode(text);
}

/** Follows an upload; `begun` resolves when its first bytes have arrived. */
function following(store: BlobStore, id: string) {
  const { promise: begun, resolve } = Promise.withResolvers<void>();
  async function* bytes(): AsyncGenerator<Uint8Array> {
    for await (const piece of store.follow(id)) {
      resolve();
      yield piece;
    }
  }
  return { begun, bytes: bytes() };
}

async function world(free = Infinity) {
  const folder = await Deno.makeTempDir();
  const disk = { free, nowMs: Date.now() };
  const damaged: string[] = [];
  const store = new BlobStore(
    `${folder}/images`,
    () => disk.free,
    () => disk.nowMs,
    () => {},
    (digest) => damaged.push(digest),
  );
  await store.open();
  return {
    store,
    disk,
    damaged,
    folder,
    files: () => [...Deno.readDirSync(`${folder}/images/sha256`)].map(({ name }) => name),
    uploads: () => [...Deno.readDirSync(`${folder}/images/uploads`)].length,
    textOf: async (digest: string, offset = 0, end = Infinity) => {
      let text = "";
      for await (const piece of store.read(digest, offset, end)) {
        text += new TextDecoder().decode(piece);
      }
      return text;
    },
    [Symbol.asyncDispose]: async () => {
      await store.close();
      await Deno.remove(folder, { recursive: true });
    },
  };
}

Deno.test("an upload is continued, and stored once under the digest of its bytes", async () => {
  await using given = await world();
  const { store } = given;
  const digest = digestOf("hello world");
  for (const _ of [1, 2]) {
    const id = await store.begin();
    assert.equal(await store.append(id, pieces("hel", "lo")), 5);
    assert.equal(store.uploaded(id), 5);
    await store.append(id, pieces(" world"));
    await store.finish(id, digest);
  }
  assert.deepEqual(given.files(), [digest.slice(7)]);
  assert.equal(await store.size(digest), 11);
  assert.equal(await given.textOf(digest, 6), "world");
  assert.equal(await given.textOf(digest, 0, 4), "hell");
});

Deno.test("bytes with another digest are refused, and leave nothing behind", async () => {
  await using given = await world();
  const refused = given.store.put(digestOf("good"), pieces("bad"));
  await assert.rejects(refused, /digest mismatch: .* was announced, but the 3 bytes have sha256:/);
  assert.deepEqual([given.files(), given.uploads()], [[], 0]);
});

Deno.test("a full disk is named before images fill it", async () => {
  await using given = await world(100);
  await assert.rejects(given.store.put(digestOf("a"), pieces("a")), /the disk of \S+ is full/);
  assert.deepEqual([given.files(), given.uploads()], [[], 0]);
});

Deno.test("a copy that begins during an upload gets all bytes of the upload, under the same digest", async () => {
  await using from = await world();
  await using to = await world();
  const id = await from.store.begin();
  await from.store.append(id, pieces("hel"));
  const { begun, bytes } = following(from.store, id);
  const copied = to.store.put(undefined, bytes);
  await begun;
  await from.store.append(id, pieces("lo", " world"));
  const digest = digestOf("hello world");
  await from.store.finish(id, digest);
  await copied;
  assert.equal(await to.textOf(digest), "hello world");
});

Deno.test("a copy of an abandoned or broken upload leaves nothing behind", async () => {
  await using from = await world();
  await using to = await world();
  const end = async (how: (id: string) => Promise<unknown>) => {
    const id = await from.store.begin();
    await from.store.append(id, pieces("a"));
    const { begun, bytes } = following(from.store, id);
    const copied = to.store.put(undefined, bytes);
    const refused = assert.rejects(copied, /the upload was given up/);
    await begun;
    await how(id).catch(() => {});
    await refused;
  };
  await end((id) => from.store.abandon(id));
  await end((id) => from.store.finish(id, digestOf("b")));
  await end((id) =>
    from.store.append(
      id,
      // deno-lint-ignore require-yield -- the connection breaks before the first byte
      (async function* () {
        await Promise.resolve();
        throw new Error("cut");
      })(),
    )
  );
  assert.deepEqual([to.files(), to.uploads()], [[], 0]);
});

Deno.test("two requests cannot write to one upload", async () => {
  await using given = await world();
  const id = await given.store.begin();
  const held = Promise.withResolvers<void>();
  const first = given.store.append(
    id,
    (async function* () {
      await held.promise;
      yield encoder.encode("a");
    })(),
  );
  await assert.rejects(given.store.append(id, pieces("b")), /another request writes/);
  held.resolve();
  assert.equal(await first, 1);
});

Deno.test("interrupted uploads do not keep new ones out", async () => {
  await using given = await world();
  const { store, disk } = given;
  const first = await store.begin();
  for (let i = 0; i < 100; i++) {
    disk.nowMs += 2_000;
    await store.append(await store.begin(), pieces("a"));
  }
  assert.deepEqual([store.uploaded(first), given.uploads()], [undefined, 64]);
});

Deno.test("a sweep spares the finished layers of a push that goes on for hours", async () => {
  await using given = await world();
  const { store, disk } = given;
  disk.nowMs -= 1_000;
  const large = await store.begin();
  await store.put(digestOf("small"), pieces("small"));
  for (let hour = 0; hour < 3; hour++) {
    disk.nowMs += 3_600_000;
    await store.append(large, pieces("more"));
  }
  assert.equal(await store.sweep(new Set(), 7_200_000), 0);
  await store.finish(large);
  await store.sweep(new Set(), 7_200_000);
  assert.deepEqual(given.files(), []);
});

Deno.test("two sweeps at once do not disturb each other", async () => {
  await using given = await world();
  const { store, disk } = given;
  for (const text of ["a", "b", "c", "d"]) await store.put(digestOf(text), pieces(text));
  disk.nowMs += 3_600_000;
  const freed = await Promise.all([1, 2, 3].map(() => store.sweep(new Set(), 1_000)));
  assert.equal(freed.reduce((sum, bytes) => sum + bytes), 4);
});

Deno.test("a sweep deletes old files that nothing needs, and forgotten uploads", async () => {
  await using given = await world();
  const { store, disk } = given;
  const [kept, other] = [digestOf("kept"), digestOf("other")];
  await store.put(kept, pieces("kept"));
  await store.put(other, pieces("other"));
  await store.begin();
  assert.equal(await store.sweep(new Set([kept]), 3_600_000), 0, "the file is too young");
  disk.nowMs += 2 * 3_600_000;
  assert.equal(await store.sweep(new Set([kept]), 3_600_000), 5);
  assert.deepEqual([given.files(), given.uploads()], [[kept.slice(7)], 0]);
});

Deno.test("a damaged file is not read to its end, but deleted and reported", async () => {
  for (const damaged of ["a lazer", "a lay", ""]) {
    await using node = await world();
    const digest = digestOf("a layer");
    await node.store.put(digest, pieces("a layer"));
    node.disk.nowMs += 120_000;
    assert.equal(await node.textOf(digest), "a layer");
    await Deno.writeTextFile(`${node.folder}/images/sha256/${digest.slice(7)}`, damaged);
    node.disk.nowMs += 120_000;
    const reading = node.store.read(digest, 0, damaged.length).next();
    await assert.rejects(reading, /sha256:\w+ was damaged on the disk of \S+, and is deleted/);
    assert.deepEqual([node.files(), node.damaged], [[], [digest]]);
  }
});

Deno.test("a part of a file is not mistaken for a damaged file", async () => {
  await using node = await world();
  const digest = digestOf("a layer");
  await node.store.put(digest, pieces("a layer"));
  node.disk.nowMs += 120_000;
  assert.deepEqual([await node.textOf(digest, 2), await node.textOf(digest, 0, 1)], ["layer", "a"]);
  assert.deepEqual(node.damaged, []);
});

Deno.test("a file that changes right after its check is checked again", async () => {
  for (const damaged of ["a lazer", "a lay"]) {
    await using node = await world();
    const digest = digestOf("a layer");
    await node.store.put(digest, pieces("a layer"));
    node.disk.nowMs += 5_000;
    await node.store.size(digest);
    await Deno.writeTextFile(`${node.folder}/images/sha256/${digest.slice(7)}`, damaged);
    await node.store.size(digest);
    await assert.rejects(node.textOf(digest), /was damaged/);
  }
});

Deno.test("a slow reader of a damaged file does not delete its replacement", async () => {
  await using node = await world();
  const large = "a".repeat(3_000_000);
  const digest = digestOf(large);
  await Deno.writeTextFile(`${node.folder}/images/sha256/${digest.slice(7)}`, `${large}b`);
  const slow = node.store.read(digest);
  await slow.next();
  await assert.rejects(node.textOf(digest), /was damaged/);
  await node.store.put(digest, pieces(large));
  await assert.rejects(Array.fromAsync(slow), /was damaged/);
  assert.deepEqual([node.files(), node.damaged], [[digest.slice(7)], [digest]]);
});

Deno.test("a restart deletes unfinished uploads, and keeps their folder for a full disk", async () => {
  const folder = await Deno.makeTempDir();
  const restart = () => new BlobStore(folder, () => Infinity).open();
  await restart();
  Deno.writeTextFileSync(`${folder}/uploads/unfinished`, "a");
  using uploads = Deno.openSync(`${folder}/uploads`);
  await restart();
  assert.notEqual(uploads.statSync().nlink, 0);
  assert.deepEqual([...Deno.readDirSync(`${folder}/uploads`)], []);
  Deno.removeSync(folder, { recursive: true });
});
