import assert from "node:assert/strict";
import { Transaction } from "@/src/core/store/transaction.ts";
import { convertObject } from "@/src/core/control/migrations.ts";
import { NOW, storeWith } from "@/tests/support/problem_state.ts";
import { migrations } from "./migrations.ts";

const failure = (Problem: string) => ({ ID: "j", NodeID: "n", At: "2026", Problem });

Deno.test("a failure that 0.2.0 has stored gets its reason, once", () => {
  const refused = failure("the data may be other: fleet volume restore db restores");
  const volume = [{
    ID: "db",
    Places: [{ NodeID: "n", Backup: refused }, { NodeID: "m", Backup: failure("disk full") }],
    LastBackup: refused,
    LastCheck: failure("snapshot 1a cannot be read: damaged"),
  }];
  const tx = new Transaction(storeWith({ volume }), NOW);
  convertObject(tx, migrations[0]!, "db");
  const converted = tx.get("volume", "db")!;
  const { LastBackup, LastCheck, Places } = converted;
  assert.deepEqual(
    [LastBackup, LastCheck, ...Places.map(({ Backup }) => Backup)].map((result) => result!.Reason),
    ["other-data", "unread", "other-data", undefined],
  );
  const again = new Transaction(storeWith({ volume: [converted] }), NOW);
  assert.equal(convertObject(again, migrations[0]!, "db"), false);
});
