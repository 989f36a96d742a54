import { deepStrictEqual, fail, strictEqual } from "node:assert/strict";
import { SeededRandom } from "../../base/random.ts";
import { type Logger, silentLogger } from "../../base/log.ts";
import { MemoryStore } from "../../core/store/memory_store.ts";
import { Transaction } from "../../core/store/transaction.ts";
import type { Task } from "../../model/tasks/task.ts";
import { SUPERSEDED_LABEL } from "../../model/files/file_versions.ts";
import { schemasOf, tablesIn } from "../../model/objects.ts";
import type { Applied } from "../../model/view.ts";
import { networkKeysReconciler } from "./network_keys.ts";
import { rebalanceReconciler } from "./rebalancer.ts";
import {
  allocatorReconciler,
  attachmentReconciler,
  enforcerReconciler,
  orchestratorReconciler,
  reaperReconciler,
  rootRotationReconciler,
  schedulerReconciler,
  supersededReconciler,
} from "./reconcilers.ts";
import { FEATURES } from "../../wiring/features.ts";
import { Faults } from "../../base/faults.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";

Deno.test("one warning is logged when four fifths of a network's addresses are in use", () => {
  const store = new MemoryStore(FEATURES);
  const said: unknown[] = [];
  const clock = new ManualClock();
  const faults = new Faults(clock);
  const logger = {
    faults,
    log: (level: string, message: string, fields: unknown) => said.push([level, message, fields]),
  } as unknown as Logger;
  const reconciler = allocatorReconciler(logger);
  store.onApply((changes) => {
    for (const change of changes) [...reconciler.keysOf(change, store)];
  });
  const write = (change: (tx: Transaction) => void) => {
    const tx = new Transaction(store, 0);
    change(tx);
    store.apply(store.index + 1, tx.changes());
  };
  const look = () => {
    const { changes } = reconciler.reconcile(store, "", 0);
    write((tx) => {
      for (const change of changes) tx.perform(change);
    });
    reconciler.reconcile(store, "", 0);
  };
  const task = (ID: string) =>
    write((tx) =>
      tx.create("task", {
        ID,
        ServiceID: "s",
        Spec: {},
        Status: { State: "new" },
        DesiredState: "running",
        NetworksAttachments: [{ NetworkID: "net", Name: "back" }],
      })
    );
  [...reconciler.allKeys(store)];
  // The subnet has five usable addresses, not counting the gateway.
  write((tx) =>
    tx.create("network", {
      ID: "net",
      Spec: { Name: "back", Driver: { Name: "overlay" } },
      IPAMOptions: { Config: [{ Subnet: "10.0.0.0/29", Gateway: "10.0.0.1" }] },
      VNI: 4096,
    })
  );
  for (const id of ["a", "b", "c"]) task(id);
  look();
  deepStrictEqual(said, []);
  task("d");
  look();
  const warning = ["warn", "network back is running out of addresses", {
    network: "net",
    used: 4,
    nodes: 0,
    capacity: 5,
  }];
  deepStrictEqual(said, [warning]);
  task("e");
  look();
  deepStrictEqual(said, [warning], "once");
  clock.work(86_400_000);
  [...reconciler.allKeys(store)];
  look();
  deepStrictEqual(faults.listed(), { "addresses-low": "back" }, "listed while it lasts");
  write((tx) => {
    for (const id of ["a", "b", "c"]) tx.remove("task", id);
  });
  look();
  for (const id of ["f", "g"]) task(id);
  look();
  deepStrictEqual(said, [warning, warning], "and again when it had got better");
});

Deno.test("the reaper checks a service when a task is created, must stop or has stopped, not when it starts", () => {
  const store = new MemoryStore(FEATURES);
  const reconciler = reaperReconciler(new SeededRandom(1));
  const woken: string[] = [];
  store.onApply((changes) => {
    for (const change of changes) woken.push(...reconciler.keysOf(change, store));
  });
  const wokenBy = (change: (tx: Transaction) => void) => {
    const tx = new Transaction(store, 0);
    change(tx);
    store.apply(store.index + 1, tx.changes());
    return woken.splice(0).join();
  };
  const changed = (fields: Partial<Task>) => (tx: Transaction) =>
    tx.update("task", { ...store.get("task", "a")!, ...fields });
  const created = wokenBy((tx) =>
    tx.create("task", {
      ID: "a",
      ServiceID: "web",
      Spec: {},
      Status: { State: "new" },
      DesiredState: "running",
    })
  );
  strictEqual(created, "web", "a slot's history may now be too long");
  strictEqual(wokenBy(changed({ Status: { State: "running" } })), "");
  strictEqual(wokenBy(changed({ DesiredState: "shutdown" })), "web");
  strictEqual(wokenBy(changed({ Status: { State: "shutdown" } })), "web");
});

Deno.test("an old version is kept for a while after its last use, in case a client has just listed it", () => {
  const store = new MemoryStore(FEATURES);
  const reconciler = supersededReconciler();
  const woken: string[] = [];
  store.onApply((changes) => {
    for (const change of changes) woken.push(...reconciler.keysOf(change, store));
  });
  const write = (change: (tx: Transaction) => void) => {
    const tx = new Transaction(store, 0);
    change(tx);
    store.apply(store.index + 1, tx.changes());
  };
  const service = (ID: string) => ({
    ID,
    Spec: {
      Name: ID,
      TaskTemplate: { ContainerSpec: { Image: "x", Configs: [{ ConfigID: "old" }] } },
    },
  });
  const look = (nowMs: number) => {
    // Call `allKeys` before each `reconcile`, to check that listing all keys does not restart the
    // delay before an unused config is removed.
    const [key] = reconciler.allKeys(store);
    return reconciler.reconcile(store, key ?? "config old", nowMs);
  };
  write((tx) => {
    tx.create("config", {
      ID: "old",
      Spec: { Name: "site.v1", Labels: { [SUPERSEDED_LABEL]: "new" } },
    });
    tx.create("service", service("web"));
  });
  deepStrictEqual(look(0).changes, [], "in use");
  woken.length = 0;
  write((tx) => tx.remove("service", "web"));
  deepStrictEqual(woken, ["config old"]);
  const { changes, wakeAtMs } = look(1000);
  deepStrictEqual(changes, []);
  strictEqual(wakeAtMs, 21_000);
  deepStrictEqual(look(20_999), { changes: [], wakeAtMs: 21_000 });
  // A service uses the old config again, as it might after a rollback. This restarts the delay
  // before the config is removed.
  write((tx) => tx.create("service", service("again")));
  deepStrictEqual(look(30_000).changes, []);
  write((tx) => tx.remove("service", "again"));
  strictEqual(look(40_000).wakeAtMs, 60_000);
  // Setting the clock back restarts the 20 s delay before the config is removed. The jump of the
  // clock must not be added to the delay.
  strictEqual(look(10_000).wakeAtMs, 30_000);
  deepStrictEqual(look(30_000).changes, [{ op: "remove", table: "config", id: "old" }]);
});

Deno.test("no reconciler has keys for a change of a table that it does not name", () => {
  const random = new SeededRandom(1);
  const store = new MemoryStore(FEATURES);
  const reconcilers = [
    allocatorReconciler(silentLogger),
    attachmentReconciler(),
    enforcerReconciler(random),
    networkKeysReconciler(random),
    orchestratorReconciler(random),
    reaperReconciler(random),
    rebalanceReconciler(random),
    rootRotationReconciler({} as never, silentLogger),
    schedulerReconciler(),
  ];
  // A reconciler that so much as looks at the object is interested in its table.
  const object = new Proxy({}, { get: (_, key) => fail(`${String(key)} was read`) });
  const all = tablesIn(schemasOf(FEATURES));
  for (const { name, tables = all, keysOf } of reconcilers) {
    for (const table of all.filter((table) => !tables.includes(table))) {
      const change = { op: "update", table, object, previous: object } as Applied;
      deepStrictEqual([...keysOf(change, store)], [], `${name}: ${table}`);
    }
  }
});

Deno.test("only an encrypted network wakes the loop that makes keys", () => {
  const { keysOf } = networkKeysReconciler(new SeededRandom(1));
  const woken = [{}, { encrypted: "" }].map((Options) => {
    const change = { op: "create", table: "network", object: { Spec: { Driver: { Options } } } };
    return [...keysOf(change as Applied, new MemoryStore(FEATURES))].length;
  });
  deepStrictEqual(woken, [0, 1]);
});
