import assert from "node:assert/strict";
import { EngineImages } from "./engine_images.ts";

const imagesOf = (response: Response): EngineImages =>
  new EngineImages(() => Promise.resolve(response), new AbortController().signal);

Deno.test("a tag that the engine refuses is a failure", async () => {
  await imagesOf(new Response(null, { status: 201 })).tag("sha256:1", "shop:1");
  await assert.rejects(
    imagesOf(new Response("no space left\n", { status: 500 })).tag("sha256:1", "shop:1"),
    /the engine cannot name the image shop:1: no space left$/,
  );
});
