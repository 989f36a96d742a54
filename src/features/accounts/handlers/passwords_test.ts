import assert from "node:assert/strict";
import { fakePasswords } from "@/tests/support/fake_access.ts";
import {
  FIRST_WAIT_MS,
  MAX_WRONG_PER_ADDRESS,
  MAX_WRONG_PER_NAME,
  MAX_WRONG_PER_NAME_AND_ADDRESS,
  WINDOW_MS,
} from "./passwords.ts";

function world() {
  let now = 0;
  const passwords = fakePasswords(() => now);
  const hash = "fake:right";
  return {
    passwords,
    pass: (ms: number) => void (now += ms),
    attempt: (password: string, name = "ann", address = "192.0.2.1") =>
      passwords.check(password, { name, address, hash }),
  };
}

Deno.test("after ten wrong passwords, attempts from the same address have to wait ever longer", async () => {
  const { attempt, pass } = world();
  for (let i = 0; i < MAX_WRONG_PER_NAME_AND_ADDRESS; i++) {
    // A right password in between does not reset the count.
    assert.equal(await attempt("right"), true);
    assert.equal(await attempt("wrong"), false);
  }
  await assert.rejects(
    attempt("right"),
    /too many wrong passwords for ann from 192\.0\.2\.1: try again in 5 seconds/,
  );
  await assert.rejects(attempt("right", "ANN"), /too many/);
  pass(FIRST_WAIT_MS);
  assert.equal(await attempt("wrong"), false);
  await assert.rejects(attempt("right"), /try again in 10 seconds/);
  pass(2 * FIRST_WAIT_MS);
  assert.equal(await attempt("right"), true);
  for (let i = 0; i < 20; i++) {
    await attempt("wrong").catch(() => {});
    pass(WINDOW_MS / 20);
  }
  assert.equal(await attempt("right"), true);
});

Deno.test("wrong passwords from elsewhere do not lock out a person", async () => {
  const { attempt } = world();
  assert.equal(await attempt("right", "ann", "192.0.2.9"), true);
  for (let i = 0; i < MAX_WRONG_PER_NAME_AND_ADDRESS; i++) await attempt("wrong");
  await assert.rejects(attempt("wrong"), /too many/);
  assert.equal(await attempt("right", "ann", "192.0.2.8"), true, "from a new address");
  const many = await Promise.allSettled(
    Array.from({ length: 200 }, (_, i) => attempt("wrong", "ann", `198.51.100.${i}`)),
  );
  const read = many.filter(({ status }) => status === "fulfilled").length;
  assert.equal(read, MAX_WRONG_PER_NAME - MAX_WRONG_PER_NAME_AND_ADDRESS);
  await assert.rejects(attempt("right", "ann", "192.0.2.7"), /too many wrong passwords for ann:/);
  assert.equal(await attempt("right", "ann", "192.0.2.9"), true, "from a known address");
});

Deno.test("one address cannot try passwords for many names, not even at the same time", async () => {
  const { attempt } = world();
  const address = (i: number) => `2001:db8:1:2::${i}`;
  const all = await Promise.allSettled(
    Array.from({ length: 100 }, (_, i) => attempt("wrong", `name${i}`, address(i))),
  );
  assert.equal(all.filter(({ status }) => status === "fulfilled").length, MAX_WRONG_PER_ADDRESS);
  assert.equal(await attempt("right", "ann", "2001:db8:1:3::1"), true);
});

Deno.test("addresses of one IPv6 network count as one, however they are written", async () => {
  const { attempt } = world();
  const own = ["fd00::1", "fd00::2", "fd00::3:4", "fd00::5:6:7:8", "fd00:0:0:0:9:a:b:c"];
  for (let i = 0; i < MAX_WRONG_PER_ADDRESS; i++) {
    await attempt("wrong", `name${i}`, own[i % own.length]);
  }
  for (const address of own) await assert.rejects(attempt("right", "ann", address), /too many/);
  assert.equal(await attempt("right", "ann", "fd00:0:0:1::1"), true);
});

Deno.test("a new password has at least 12 characters", async () => {
  const { passwords } = world();
  await assert.rejects(passwords.hash("too short"), /at least 12 characters/);
  assert.equal(await passwords.hash("long enough!"), "fake:long enough!");
});

Deno.test("a new password has at most 1,000 characters", async () => {
  const { passwords } = world();
  await assert.rejects(passwords.hash("x".repeat(1_001)), {
    kind: "invalid",
    message: "a password has at most 1000 characters",
  });
  assert.equal(await passwords.hash("x".repeat(1_000)), `fake:${"x".repeat(1_000)}`);
});
