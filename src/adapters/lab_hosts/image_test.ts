import assert from "node:assert/strict";
import { imageArchive } from "./image.ts";

Deno.test("the same options give the same bytes, so that an image has one id on all hosts", async () => {
  const options = {
    reference: "tiny:latest",
    command: ["sh"],
    files: [{
      path: "etc",
      type: "folder" as const,
      mode: 0o755,
      uid: 0,
      gid: 0,
      mtime: 0,
      size: 0,
      body: [],
    }],
  };
  assert.deepEqual(await imageArchive(options), await imageArchive(options));
  assert.notDeepEqual(
    await imageArchive(options),
    await imageArchive({ ...options, command: ["sleep"] }),
  );
});
