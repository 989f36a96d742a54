import assert from "node:assert/strict";
import { storeDownloading } from "./containerd_store.ts";

Deno.test("a store counts as the engine's only while it downloads the manifest", async () => {
  const root = await Deno.makeTempDir();
  const store = `${root}/containerd/daemon/io.containerd.content.v1.content`;
  const [wanted, other] = ["a", "b"].map((digit) => `sha256:${digit.repeat(64)}`);
  const download = async (id: string, digest: string) => {
    await Deno.mkdir(`${store}/ingest/${id}`, { recursive: true });
    await Deno.writeTextFile(`${store}/ingest/${id}/ref`, `moby/7/manifest-${digest}`);
  };
  try {
    assert.equal(await storeDownloading(root, wanted!), undefined);
    await download("1", other!);
    await Deno.mkdir(`${store}/ingest/2`);
    assert.equal(await storeDownloading(root, wanted!), undefined);
    await download("3", wanted!);
    assert.equal(await storeDownloading(root, wanted!), store);
  } finally {
    await Deno.remove(root, { recursive: true });
  }
});
