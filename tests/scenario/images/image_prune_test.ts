/** `POST /fleet/images/prune` removes the cluster's unneeded images. */
import assert from "node:assert/strict";
import type { ListedImage } from "@/src/features/images/model/image.ts";
import { api } from "../cluster_api.ts";
import { answerConnection } from "@/src/base/http/answer.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { node, storeWith } from "../../support/problem_state.ts";

Deno.test("two people can prune images at once", async () => {
  const { app, store, backend } = api({ leaderNow: () => Date.UTC(2020, 0, 1) });
  for (const letter of ["a", "b", "c"]) {
    const image = {
      ...{ Name: letter, Digest: `sha256:${letter.repeat(64)}`, MediaType: "m", Size: 1 },
      ...{ Tag: "1", Blobs: [], Manifests: [] },
    };
    await backend.call("image.put", { image, nodeId: "node1" }, new AbortController().signal);
  }
  const prune = async () => {
    const request = new Request("http://fleet/fleet/images/prune?all=true", { method: "POST" });
    const response = await app(request);
    assert.equal(response.status, 200, await response.clone().text());
    return (await response.json() as { Removed: ListedImage[] }).Removed.length;
  };
  const removed = await Promise.all([prune(), prune()]);
  assert.deepEqual([removed[0]! + removed[1]!, store.count("image")], [3, 0]);
});

Deno.test("a prune adds up the bytes that all nodes have freed", async () => {
  const { app, store, backend } = api();
  storeWith(
    { node: ["a", "b"].map((id) => node(id, "ready", { Description: { Images: {} } })) },
    store,
  );
  Object.assign(backend, { exchange: async () => answerConnection(resultLines(async () => 5)) });
  const response = await app(new Request("http://fleet/fleet/images/prune", { method: "POST" }));
  assert.equal((await response.json()).Freed, 10);
});
