import assert from "node:assert/strict";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { lossBetween } from "./compare_content.core.ts";
import { birthsIn, sizesOf } from "./data_facts.adapters.ts";

const { signal } = new AbortController();
/** Waits until new files get a later time than the earlier ones, because timestamps are coarse. */
const LATER = "touch ../a; until touch ../b; [ ../b -nt ../a ]; do :; done";

/** The loss that a backup after `change` finds, compared with one after `setup`. */
async function lossAfter(setup: string, change: string): Promise<string | undefined> {
  const root = await Deno.makeTempDir({ dir: "/var/tmp", prefix: "data-facts-" });
  const contentAfter = async (line: string) => {
    await must(["sh", "-ec", `mkdir -p ${root}/data; cd ${root}/data; ${LATER}; ${line}`]);
    return { ...await sizesOf(`${root}/data`, signal), ...await birthsIn(`${root}/data`) };
  };
  try {
    return lossBetween(await contentAfter(setup), await contentAfter(change));
  } finally {
    await Deno.remove(root, { recursive: true });
  }
}

const SQLITE = "seq 900 >app.db; seq 90000 >app.db-wal; seq 9000 >app.db-shm";

Deno.test("SQLite's log is lost only together with its database", async () => {
  assert.equal(await lossAfter(SQLITE, "rm app.db-*"), undefined);
  assert.equal(await lossAfter(SQLITE, "rm *; seq 900 >app.db"), "shrunk");
});

Deno.test("a large log does not hide the loss of other files", async () => {
  assert.equal(await lossAfter(`${SQLITE}; seq 9000 >photo`, "rm photo"), "shrunk");
});

Deno.test("the single log of Redis 6 may be rewritten, but not emptied", async () => {
  const log = "seq 90000 >appendonly.aof";
  assert.equal(await lossAfter(log, "seq 9 >new; mv new appendonly.aof"), undefined);
  assert.equal(await lossAfter(log, ": >appendonly.aof"), "emptied");
});
