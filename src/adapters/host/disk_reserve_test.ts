import assert from "node:assert/strict";
import { withFolder } from "../sqlite/test_support.ts";
import { ensureReserve, withReserve } from "./disk_reserve.ts";

Deno.test("a write on a full disk takes little of the reserve, which is filled up again", () =>
  withFolder((folder) => {
    const size = () => Deno.statSync(`${folder}/reserve`).size;
    ensureReserve(folder);
    const whole = size();
    const needing = (bytes: number) => () => {
      if (whole - size() < bytes) throw new Error("No space left on device (os error 28)");
    };
    withReserve(folder, needing(50_000));
    assert.equal(whole - size(), 96 * 1024);
    assert.throws(() => withReserve(folder, () => assert.fail("another fault")), /another fault/);
    assert.equal(whole - size(), 96 * 1024);
    assert.throws(() => withReserve(folder, needing(Infinity)), /No space left/);
    assert.equal(size(), 0);
    ensureReserve(folder);
    assert.equal(size(), whole);
  }));
