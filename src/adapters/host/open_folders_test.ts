import assert from "node:assert/strict";
import { SERVICE_UMASK } from "../../base/service_settings.ts";
import { makeOpenFolders } from "./open_folders.ts";

Deno.test("new folders are open to all users under the service's umask, and others stay", async () => {
  const folder = await Deno.makeTempDir();
  const before = Deno.umask(SERVICE_UMASK);
  try {
    await makeOpenFolders(`${folder}/a/b`);
    const modes = ["", "/a", "/a/b"].map((path) => Deno.statSync(folder + path).mode! & 0o777);
    assert.deepEqual(modes, [0o700, 0o755, 0o755]);
  } finally {
    Deno.umask(before);
    await Deno.remove(folder, { recursive: true });
  }
});
