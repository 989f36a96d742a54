/** `tests/installed/shutdown_test.ts` shows that the files work. */
import assert from "node:assert/strict";
import { ensureShutdownOrder } from "./shutdown_order.ts";

Deno.test("systemd is reloaded until it has read the files, and not at later starts", async () => {
  const folder = await Deno.makeTempDir();
  let isRead = false;
  let reloads = 0;
  const systemctl = (verb: string) => {
    if (verb === "show") return Promise.resolve(isRead ? "no\n" : "yes\n");
    // The first reload fails.
    if (verb === "daemon-reload") isRead = ++reloads > 1;
    return Promise.resolve(isRead ? "" : undefined);
  };
  const start = () => ensureShutdownOrder(`${folder}/fleet.service`, systemctl);
  try {
    await assert.rejects(start, /systemctl daemon-reload has failed/);
    await start();
    await start();
    assert.equal(reloads, 2);
    await Deno.remove(`${folder}/mount.d`, { recursive: true });
    await start();
    assert.equal(reloads, 3);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
