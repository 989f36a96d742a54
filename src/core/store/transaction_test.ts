import assert from "node:assert/strict";
import fc from "fast-check";
import type { Secret } from "../../model/files/secret.ts";
import type { Task } from "../../model/tasks/task.ts";
import { MemoryStore } from "./memory_store.ts";
import { Transaction } from "./transaction.ts";
import {
  decodeChanges,
  decodeSnapshot,
  encodeChanges,
  encodeSnapshot,
} from "@/tests/support/codec.ts";
import { FEATURES } from "../../wiring/features.ts";

const NOW = Date.UTC(2026, 0, 1);

/**
 * Runs `change` in a transaction and commits it. The changes are encoded and decoded on the way, as
 * in the raft log.
 */
function commit(store: MemoryStore, change: (tx: Transaction) => void): void {
  const tx = new Transaction(store, NOW);
  change(tx);
  store.apply(store.index + 1, decodeChanges(encodeChanges(tx.changes())));
}

const secret = (id: string, name: string) => ({ ID: id, Spec: { Name: name, Data: "eA==" } });
const task = (id: string, serviceId: string, nodeId?: string) => ({
  ID: id,
  Spec: {},
  ServiceID: serviceId,
  ...(nodeId ? { NodeID: nodeId } : {}),
  Status: { State: "new" as const },
  DesiredState: "running" as const,
});

Deno.test("an object's version is the index of the last entry that changed it", () => {
  const store = new MemoryStore(FEATURES);
  commit(store, (tx) => tx.create("secret", secret("a", "one")));
  commit(store, (tx) => tx.create("secret", secret("b", "two")));
  assert.equal(store.get("secret", "a")?.Version.Index, 1);
  commit(store, (tx) => tx.update("secret", tx.get("secret", "a")!));
  assert.equal(store.get("secret", "a")?.Version.Index, 3);
  assert.equal(store.get("secret", "a")?.CreatedAt, "2026-01-01T00:00:00.000Z");
});

Deno.test("a writer that read an older version is refused", () => {
  const store = new MemoryStore(FEATURES);
  commit(store, (tx) => tx.create("secret", secret("a", "one")));
  const seen = store.get("secret", "a")!;
  commit(store, (tx) => tx.update("secret", seen));
  assert.throws(() => new Transaction(store, NOW).update("secret", seen), {
    kind: "out-of-sequence",
  });
});

Deno.test("names are unique regardless of case, and free again after removal", () => {
  const store = new MemoryStore(FEATURES);
  commit(store, (tx) => tx.create("secret", secret("a", "Web")));
  const tx = new Transaction(store, NOW);
  assert.throws(() => tx.create("secret", secret("b", "wEB")), { kind: "conflict" });
  tx.remove("secret", "a");
  tx.create("secret", secret("b", "wEB"));
  assert.equal(tx.byName("secret", "web")?.ID, "b");
  assert.equal(store.byName("secret", "web")?.ID, "a");
});

Deno.test("nodes are found by both of their names, also those that a transaction renames", () => {
  const store = new MemoryStore(FEATURES);
  const node = (id: string, hostname: string, name?: string) => ({
    ID: id,
    Spec: name === undefined ? {} : { Name: name },
    Description: { Hostname: hostname },
    Status: { State: "ready" as const },
    Role: "worker" as const,
  });
  commit(store, (tx) => {
    tx.create("node", node("a", "Host", "given"));
    tx.create("node", node("b", "host"));
  });
  const named = (view: MemoryStore | Transaction, name: string) =>
    [...view.nodesNamed(name)].map(({ ID }) => ID).sort().join();
  assert.equal(named(store, "HOST"), "a,b");
  assert.equal(named(store, "Given"), "a");
  const batch = new Transaction(store, NOW);
  batch.update("node", { ...store.get("node", "a")!, Spec: { Name: "other" } });
  const tx = new Transaction(batch, NOW);
  tx.remove("node", "b");
  tx.create("node", node("c", "third"));
  assert.equal(named(tx, "host"), "a");
  assert.equal(named(tx, "given"), "");
  assert.equal(named(tx, "other"), "a");
  assert.equal(named(tx, "third"), "c");
  assert.equal(tx.count("node"), 2);
  batch.absorb(tx);
  store.apply(store.index + 1, decodeChanges(encodeChanges(batch.changes())));
  assert.equal(named(store, "host"), "a");
  assert.equal(named(store, "given"), "");
});

Deno.test("waiting and attached tasks are found as they change, also in a transaction", () => {
  const store = new MemoryStore(FEATURES);
  commit(store, (tx) => {
    for (const id of ["a", "b", "c"]) tx.create("task", task(id, "s"));
  });
  const ids = (tasks: Iterable<Task>) => [...tasks].map(({ ID }) => ID).sort().join();
  const assigned = (view: MemoryStore, id: string): Task => ({
    ...view.get("task", id)!,
    Status: { State: "assigned" },
    NetworksAttachments: [{ NetworkID: "n" }],
  });
  commit(store, (tx) => tx.update("task", assigned(store, "a")));
  assert.equal(ids(store.waitingTasks()), "b,c");
  assert.equal(ids(store.attachedTasks()), "a");
  const tx = new Transaction(store, NOW);
  tx.update("task", assigned(store, "b"));
  tx.remove("task", "a");
  assert.equal(ids(tx.waitingTasks()), "c");
  assert.equal(ids(tx.attachedTasks()), "b");
  commit(store, (later) => later.remove("task", "a"));
  assert.equal(ids(store.attachedTasks()), "");
});

Deno.test("within a transaction, a name can pass from one object to another and back", () => {
  const store = new MemoryStore(FEATURES);
  const tx = new Transaction(store, NOW);
  const holder = () => tx.byName("secret", "one")?.ID;
  tx.create("secret", secret("a", "One"));
  assert.equal(holder(), "a");
  tx.update("secret", { ...tx.get("secret", "a")!, Spec: { Name: "two", Data: "eA==" } });
  assert.equal(holder(), undefined);
  tx.create("secret", secret("b", "one"));
  assert.equal(holder(), "b");
  tx.remove("secret", "b");
  assert.equal(holder(), undefined);
  const nested = new Transaction(tx, NOW);
  nested.update("secret", { ...tx.get("secret", "a")!, Spec: { Name: "ONE", Data: "eA==" } });
  assert.equal(holder(), undefined);
  tx.absorb(nested);
  assert.equal(holder(), "a");
});

Deno.test("every read in a transaction sees its own changes", () => {
  const store = new MemoryStore(FEATURES);
  commit(store, (tx) => {
    tx.create("task", task("t1", "s"));
    tx.create("task", task("t2", "s"));
  });
  const tx = new Transaction(store, NOW);
  tx.update("task", { ...tx.get("task", "t1")!, NodeID: "n" });
  tx.remove("task", "t2");
  tx.create("task", task("t3", "s", "n"));
  const ids = (tasks: Iterable<Task>) => [...tasks].map(({ ID }) => ID).sort();
  assert.deepEqual(ids(tx.tasksOfService("s")), ["t1", "t3"]);
  assert.deepEqual(ids(tx.tasksOfNode("n")), ["t1", "t3"]);
  assert.equal(tx.count("task"), 2);
  assert.deepEqual(ids(store.tasksOfNode("n")), []);
});

Deno.test("an object can be removed and created again in one transaction, also a nested one", () => {
  const store = new MemoryStore(FEATURES);
  commit(store, (tx) => tx.create("secret", secret("a", "one")));
  const name = () => store.get("secret", "a")?.Spec.Name;
  commit(store, (tx) => {
    tx.remove("secret", "a");
    tx.create("secret", secret("a", "two"));
  });
  assert.equal(name(), "two");
  commit(store, (tx) => {
    tx.remove("secret", "a");
    const nested = new Transaction(tx, NOW);
    nested.create("secret", secret("a", "three"));
    tx.absorb(nested);
  });
  assert.equal(name(), "three");
});

Deno.test("a moved task disappears from the index of its old node", () => {
  const store = new MemoryStore(FEATURES);
  commit(store, (tx) => tx.create("task", task("t", "s", "n1")));
  commit(store, (tx) => tx.update("task", { ...tx.get("task", "t")!, NodeID: "n2" }));
  assert.equal([...store.tasksOfNode("n1")].length, 0);
  assert.equal([...store.tasksOfNode("n2")].length, 1);
});

Deno.test("equal changes encode to equal bytes in any field order", () => {
  const one = { ID: "a", Spec: { Name: "n", Labels: { b: "2", a: "1" } } };
  const two = { Spec: { Labels: { a: "1", b: "2" }, Name: "n" }, ID: "a" };
  const encode = (object: typeof one) => {
    const tx = new Transaction(new MemoryStore(FEATURES), NOW);
    tx.create("secret", object);
    return encodeChanges(tx.changes());
  };
  assert.deepEqual(encode(one), encode(two));
});

Deno.test("an entry above the size limit is refused before it reaches the log", () => {
  const tx = new Transaction(new MemoryStore(FEATURES), NOW);
  for (let i = 0; i < 5; i++) {
    tx.create("config", { ID: `c${i}`, Spec: { Name: `c${i}`, Data: "A".repeat(400_000) } });
  }
  assert.throws(() => encodeChanges(tx.changes()), {
    kind: "invalid",
    message: /bytes in the log/,
  });
});

Deno.test("an unknown format is refused by its number", () => {
  assert.throws(() => decodeChanges(new Uint8Array([9, 123])), {
    kind: "corrupt",
    message: /format 9/,
  });
});

Deno.test("a snapshot restores the same state on another replica", async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.array(fc.record({
        op: fc.constantFrom("create", "update", "remove"),
        id: fc.constantFrom("a", "b", "c", "d"),
        label: fc.string(),
      })),
      async (steps) => {
        const store = new MemoryStore(FEATURES);
        for (const { op, id, label } of steps) {
          const tx = new Transaction(store, NOW);
          const current: Secret | undefined = tx.get("secret", id);
          if (op === "create" && !current) tx.create("secret", secret(id, id));
          else if (op === "update" && current) {
            tx.update("secret", { ...current, Spec: { ...current.Spec, Labels: { label } } });
          } else if (op === "remove" && current) tx.remove("secret", id);
          if (tx.size > 0) store.apply(store.index + 1, decodeChanges(encodeChanges(tx.changes())));
        }
        const bytes = await encodeSnapshot(store.capture());
        const copy = new MemoryStore(FEATURES);
        const { index, tables } = decodeSnapshot(bytes);
        copy.restore(index, tables);
        assert.deepEqual(await encodeSnapshot(copy.capture()), bytes);
      },
    ),
    { numRuns: 50 },
  );
});

Deno.test("after a restored snapshot, watchers see only the differences", () => {
  const change = (store: MemoryStore, run: (tx: Transaction) => void) => {
    const tx = new Transaction(store, NOW);
    run(tx);
    store.apply(store.index + 1, decodeChanges(encodeChanges(tx.changes())));
  };
  const [late, leader] = [new MemoryStore(FEATURES), new MemoryStore(FEATURES)];
  for (const store of [late, leader]) {
    for (const id of ["same", "changed", "gone"]) {
      change(store, (tx) => tx.create("secret", secret(id, id)));
    }
  }
  change(leader, (tx) => tx.update("secret", { ...tx.get("secret", "changed")! }));
  change(leader, (tx) => tx.remove("secret", "gone"));
  change(leader, (tx) => tx.create("secret", secret("new", "gone")));
  const seen: string[] = [];
  late.onApply((changes) => {
    for (const { op, object, previous } of changes) {
      seen.push(`${op} ${object.ID}${previous ? " with its previous state" : ""}`);
    }
  });
  const { index, tables } = leader.capture();
  late.restore(index, tables);
  assert.deepEqual(seen, ["remove gone", "update changed with its previous state", "create new"]);
  assert.equal(late.byName("secret", "gone")?.ID, "new");
});

Deno.test("a listener for some tables hears only of entries and snapshots that change them", () => {
  const store = new MemoryStore(FEATURES);
  const heard: string[] = [];
  const stop = store.onApply((changes) => heard.push(changes.map(({ table }) => table).join()), [
    "task",
    "user",
  ]);
  commit(store, (tx) => tx.create("secret", secret("1", "a")));
  const before = store.capture();
  commit(store, (tx) => {
    tx.create("secret", secret("2", "b"));
    tx.create("task", task("t", "s"));
  });
  store.restore(9, before.tables);
  store.restore(10, before.tables);
  stop();
  commit(store, (tx) => tx.create("task", task("u", "s")));
  assert.deepEqual(heard, ["secret,task", "task,secret"]);
});

Deno.test("nested transactions read and record what the same changes do to the store one by one", () => {
  const step = fc.record({
    id: fc.constantFrom("1", "2", "3"),
    name: fc.option(fc.constantFrom("a", "b", "c")),
  });
  const run = (tx: Transaction, { id, name }: { id: string; name: string | null }) => {
    const found = tx.get("secret", id);
    try {
      if (name === null) tx.remove("secret", id);
      else if (found) tx.update("secret", { ...found, ...secret(id, name) });
      else tx.create("secret", secret(id, name));
    } catch (error) {
      return (error as Error).message;
    }
  };
  const seen = (view: MemoryStore | Transaction) => ({
    count: view.count("secret"),
    all: [...view.all("secret")].map(({ ID, Spec }) => ID + Spec.Name).sort(),
    named: ["a", "b", "c"].map((name) => view.byName("secret", name)?.ID),
  });
  fc.assert(fc.property(fc.array(fc.array(step)), (writers) => {
    const [batched, single] = [new MemoryStore(FEATURES), new MemoryStore(FEATURES)];
    for (const store of [batched, single]) {
      commit(store, (tx) => tx.create("secret", secret("1", "a")));
    }
    const batch = new Transaction(batched, NOW);
    for (const steps of writers) {
      const nested = new Transaction(batch, NOW);
      for (const one of steps) {
        commit(single, (tx) => assert.equal(run(nested, one), run(tx, one)));
        assert.deepEqual(seen(nested), seen(single));
      }
      batch.absorb(nested);
      assert.deepEqual(seen(batch), seen(single));
    }
    batched.apply(2, batch.changes());
    assert.deepEqual(seen(batched), seen(single));
  }));
});
