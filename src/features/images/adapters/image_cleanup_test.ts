import assert from "node:assert/strict";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { EngineError } from "@/src/adapters/docker/engine_error.ts";
import { cleanImages } from "./image_cleanup.ts";

const GB = 1e9;
const never = new AbortController().signal;

/** An engine with a disk of 100 GB: each image takes 4 GB, and other files take `other` GB. */
function world(other: number) {
  const images = ["a", "b", "c", "kept"].map((Id) => ({ Id, RepoTags: [`${Id}:1`] }));
  const engine: EngineApi = {
    socket: "",
    version: () => Promise.resolve("1.41"),
    request: (method, path) => {
      const id = /^\/images\/(\w+)\?force=true$/.exec(path)?.[1];
      if (method === "DELETE" && id === "b") throw new EngineError(409, "is being used");
      if (method === "DELETE") images.splice(images.findIndex(({ Id }) => Id === id), 1);
      const answers: Readonly<Record<string, unknown>> = {
        "/info": { DockerRootDir: "/docker" },
        "/containers/json?all=true": [{ ImageID: "kept" }],
        "/images/json": images,
      };
      return Promise.resolve(Response.json(answers[path] ?? []));
    },
  };
  const clean = () =>
    cleanImages(engine, {
      percent: 80,
      needed: [],
      pulled: new Map(images.flatMap(({ Id }, i) => [[Id, i], [`${Id}:1`, i]])),
      allPulls: new Map(),
      nowMs: Date.now(),
      diskOf: () => ({ total: 100 * GB, free: (100 - other - 4 * images.length) * GB }),
    }, never);
  return { clean, left: () => images.map(({ Id }) => Id) };
}

Deno.test("images are removed when the disk gets full, until it has room again", async () => {
  const { clean, left } = world(66);
  assert.deepEqual(await clean(), ["a:1", "c:1"], "b is in use after all");
  assert.deepEqual(left(), ["b", "kept"]);
  assert.deepEqual(await clean(), []);
});

Deno.test("a disk with room keeps all images", async () => {
  const { clean, left } = world(10);
  assert.deepEqual(await clean(), []);
  assert.equal(left().length, 4);
});

Deno.test("an image is removed although the engine has no space to store its list of names", async () => {
  const names = ["a:1", `a@sha256:${"a".repeat(64)}`];
  const image = { Id: "a", RepoTags: names.slice(0, 1), RepoDigests: names.slice(1) };
  let isThere = true;
  const engine: EngineApi = {
    socket: "",
    version: () => Promise.resolve("1.41"),
    request: (method, path) => {
      if (method === "DELETE") {
        if (names.pop()) throw new EngineError(500, "write .tmp: no space left on device");
        isThere = false;
      }
      return Promise.resolve(Response.json(path === "/images/json" ? [image] : []));
    },
  };
  const removed = await cleanImages(engine, {
    ...{ percent: 80, needed: [], pulled: new Map([["a:1", 0], ["a", 0]]), nowMs: Date.now() },
    allPulls: new Map(),
    diskOf: () => ({ total: GB, free: 0 }),
  }, never);
  assert.deepEqual([removed, isThere], [["a:1"], false]);
});
