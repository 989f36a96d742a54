import assert from "node:assert/strict";
import { withErrorNumbers } from "./libc.ts";

const [ENOENT, EIO, EAGAIN] = [2, 5, 11];

/** Calls a function that fails with each of these numbers in `errno`, and then returns 7. */
function callWith(...codes: number[]) {
  const errno = new Int32Array(1);
  let calls = 0;
  const { open } = withErrorNumbers({
    open(): number {
      errno[0] = codes[calls] ?? 0;
      return calls++ < codes.length ? -1 : 7;
    },
  }, errno);
  return { result: open(), calls };
}

Deno.test("a call that succeeds is made once", () => {
  assert.deepEqual(callWith(), { result: 7, calls: 1 });
});

Deno.test("an error number that the runtime has overwritten is not believed", () => {
  assert.equal(callWith(EAGAIN, ENOENT, ENOENT).result, -ENOENT);
  assert.equal(callWith(ENOENT, EAGAIN, ENOENT, ENOENT).result, -ENOENT);
  assert.equal(callWith(ENOENT, EIO, EIO).result, -EIO);
});

Deno.test("a call whose error keeps changing ends", () => {
  assert.deepEqual(callWith(1, 2, 3, 4, 5, 6), { result: -5, calls: 5 });
});
