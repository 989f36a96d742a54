import assert from "node:assert/strict";
import { connect } from "@/src/client/client.ts";
import { cacheArguments, canReuseBuilds, sameInCluster } from "./earlier_build.ts";

const IMAGE = "127.0.0.1:2378/shop/web:latest";
const STORED = {
  "/v2/shop/web/manifests/latest": { config: { digest: "sha256:c" } },
  "/v2/shop/web/blobs/sha256:c": {
    ...{ os: "linux", architecture: "arm", variant: "v7", created: "2026-01-01T00:00:00Z" },
    rootfs: { diff_ids: ["sha256:1", "sha256:2"] },
    config: { Env: ["A=1"], Labels: { a: "1", b: "" }, ExposedPorts: { "80/tcp": {} } },
  },
};
/** An engine's inspection result for the same image that the cluster has stored above. */
const BUILT = {
  ...{ Os: "linux", Architecture: "arm", Variant: "v7", Created: "2026-02-02T00:00:00Z" },
  RootFS: { Layers: ["sha256:1", "sha256:2"] },
  Config: {
    ...{ Hostname: "", Tty: false, Entrypoint: null },
    ...{ ExposedPorts: { "80/tcp": {} }, Labels: { b: "", a: "1" }, Env: ["A=1"] },
  },
};

const serving = (answers: Record<string, unknown>) =>
  connect("tcp://agent:1", "none", undefined, (url) => {
    const answer = answers[new URL(url).pathname];
    const headers = { "docker-content-digest": "sha256:m" };
    return Promise.resolve(Response.json(answer ?? {}, { status: answer ? 200 : 404, headers }));
  });

Deno.test("a build is unchanged only with the same platform, layers and settings", async () => {
  const sameAs = (change: object) => {
    const client = serving({ [`/images/${IMAGE}/json`]: { ...BUILT, ...change } });
    return sameInCluster({ client, agent: serving(STORED) }, IMAGE);
  };
  assert.deepEqual(await sameAs({}), { digest: "sha256:m", layerCount: 2 });
  const settings = [
    { Env: ["A=2"] },
    { Env: null },
    { Labels: { a: "1" } },
    { ExposedPorts: { "81/tcp": {} } },
    { Healthcheck: { Test: ["NONE"] } },
    { User: "0" },
  ];
  const changes = [
    { Variant: "v6" },
    { RootFS: { Layers: ["sha256:2", "sha256:1"] } },
    ...settings.map((setting) => ({ Config: { ...BUILT.Config, ...setting } })),
  ];
  for (const change of changes) {
    assert.equal(await sameAs(change), undefined, JSON.stringify(change));
  }
});

Deno.test("an image with several platforms serves as a cache, but is not compared", async () => {
  const client = serving({ "/v2/shop/web/manifests/latest": { manifests: [] } });
  const from = (await cacheArguments(client, IMAGE)).slice(2);
  assert.deepEqual(from, ["--cache-from", `${IMAGE}@sha256:m`]);
  assert.equal(await sameInCluster({ client, agent: client }, IMAGE), undefined);
});

Deno.test("a first build stores its cache, and reads none", async () => {
  assert.deepEqual(await cacheArguments(serving({}), IMAGE), [
    "--build-arg",
    "BUILDKIT_INLINE_CACHE=1",
  ]);
});

Deno.test("engines before 25 do not reuse the builds of others", async () => {
  const reuses = (Version: string) => canReuseBuilds(serving({ "/version": { Version } }));
  assert.deepEqual([await reuses("24.0.9"), await reuses("26.1.5+dfsg1")], [false, true]);
});

Deno.test("an image with one platform and an attestation is compared", async () => {
  const manifests = [{ digest: "a", platform: { os: "unknown" } }, { digest: "b" }];
  const client = serving({
    ...STORED,
    "/v2/shop/web/manifests/latest": { manifests },
    "/v2/shop/web/manifests/b": STORED["/v2/shop/web/manifests/latest"],
    [`/images/${IMAGE}/json`]: BUILT,
  });
  assert.ok(await sameInCluster({ client, agent: client }, IMAGE));
});
