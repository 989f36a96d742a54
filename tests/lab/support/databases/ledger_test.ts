import assert from "node:assert/strict";
import { Ledger } from "./ledger.ts";

/** Row n is sent at second n, and acknowledged 100 ms later. */
const row = (id: number, by = "a") => ({ id, by, sentMs: id * 1000, answeredMs: id * 1000 + 100 });

function ledgerOf(...ids: number[]): Ledger {
  const ledger = new Ledger();
  for (const id of ids) ledger.record(row(id));
  return ledger;
}

Deno.test("a ledger excuses a missing row only within an announced loss", () => {
  const losses = [{ fromMs: 2000, toMs: 3000 }];
  const compare = (...found: number[]) =>
    ledgerOf(1, 2, 3, 4).compare(new Set(found), 9000, losses);
  assert.equal(compare(1, 4), 2);
  assert.throws(() => compare(4), /1 of 4 acknowledged rows are lost/);
  assert.throws(() => compare(1), /1 of 4 acknowledged rows are lost/);
});

Deno.test("a ledger expects a row only from queries after its acknowledgement", () => {
  const ledger = ledgerOf(1, 2);
  assert.equal(ledger.compare(new Set([1]), 2050, []), 0);
  assert.throws(() => ledger.compare(new Set([1]), 2200, []), /announced: no loss/);
});

Deno.test("a ledger notices a container that writes after its successor", () => {
  const ledger = ledgerOf(1);
  assert.equal(ledger.record(row(2, "b")), undefined);
  assert.equal(ledger.record(row(3, "b")), undefined);
  assert.equal(ledger.record(row(4, "a")), "b");
});
