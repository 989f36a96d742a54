import assert from "node:assert/strict";
import { faultLogger } from "@/tests/support/fault_logger.ts";
import { dataKeys, type StateFiles } from "./data_directory.ts";
import { DataKeys } from "./data_keys.ts";

/**
 * Simulates the node's files in memory. `present` holds the paths of the databases that exist. Each
 * call to `start` acts like a new process on the same files.
 */
function world() {
  const texts = new Map<string, string>();
  const files: StateFiles = {
    read: (name) => texts.get(name),
    write: (name, text) => void texts.set(name, text),
    remove: (name) => void texts.delete(name),
  };
  const present = new Set<string>();
  const logger = faultLogger();
  const start = () =>
    new DataKeys({
      files,
      paths: ["raft", "worker"],
      exists: (path) => present.has(path),
      logger,
    });
  const stored = () => {
    const { current, previous } = dataKeys(files, { mayCreate: false });
    return { current: current.toHex(), previous: previous?.toHex() };
  };
  return { texts, present, start, stored, faults: logger.faults };
}

function database(answer: () => Promise<boolean> = () => Promise.resolve(true)) {
  return { closed: false, count: 0, reseal: () => answer() };
}

Deno.test("both keys are stored while records are encrypted again, then only the new one", async () => {
  const { present, start, stored } = world();
  const keys = start();
  const old = keys.keys().current.toHex();
  present.add("raft").add("worker");
  let during: ReturnType<typeof stored> | undefined;
  keys.opened("raft", database(() => Promise.resolve(true)));
  keys.opened(
    "worker",
    database(() => {
      during = stored();
      return Promise.resolve(true);
    }),
  );
  await keys.rotate();
  assert.equal(during?.previous, old);
  assert.notEqual(during?.current, old);
  assert.deepEqual(stored(), { current: during!.current, previous: undefined });
  assert.equal(keys.keys().current.toHex(), during!.current);
});

Deno.test("after a crash, the replacement continues when the databases are open again", async () => {
  const { present, start, stored, faults } = world();
  const first = start();
  first.keys();
  present.add("raft").add("worker");
  first.opened("raft", database());
  first.opened("worker", database(() => Promise.reject(new Error("no space left"))));
  await first.rotate();
  const { current, previous } = stored();
  assert.notEqual(previous, undefined);
  assert.deepEqual(faults.listed(), { "data-key-old": "no space left" });
  // A second rotation must wait for the first to finish, or the oldest key would be lost.
  await first.rotate();
  assert.deepEqual(stored(), { current, previous });
  const second = start();
  assert.equal(second.keys().previous?.toHex(), previous);
  second.opened("raft", database());
  second.opened("worker", database());
  await second.rotate();
  assert.deepEqual(faults.listed(), {});
  assert.equal(stored().previous, undefined);
  assert.notEqual(stored().current, current);
});

Deno.test("a rotation keeps the old key while a database with records is closed", async () => {
  const { present, start, stored } = world();
  const keys = start();
  keys.keys();
  present.add("raft");
  const raft = keys.opened("raft", database());
  await keys.rotate();
  assert.equal(stored().previous, undefined);
  raft.closed = true;
  await keys.rotate();
  assert.notEqual(stored().previous, undefined);
});

Deno.test("a node that has left removes databases only if their key is lost", () => {
  for (const text of [undefined, "damaged"]) {
    const { texts, present, start } = world();
    if (text !== undefined) texts.set("data.key", text);
    present.add("worker");
    const keys = start();
    assert.throws(() => keys.keys(), { kind: "corrupt" });
    keys.forgetUnreadable((path) => present.delete(path));
    assert.deepEqual([...present], []);
    keys.keys();
  }
  const { present, start } = world();
  start().keys();
  present.add("worker");
  start().forgetUnreadable((path) => present.delete(path));
  assert.deepEqual([...present], ["worker"]);
});
