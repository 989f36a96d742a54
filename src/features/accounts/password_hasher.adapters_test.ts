import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { ScryptHasher } from "./password_hasher.adapters.ts";

const CHEAP = { logN: 10, r: 8, p: 1 };

Deno.test("a password matches its own hash only, and each hash has its own salt", async () => {
  const hasher = new ScryptHasher(CHEAP);
  const hash = await hasher.hash("correct horse battery");
  assert.match(hash, /^scrypt:10:8:1:[\w+/=]{24}:[\w+/=]{44}$/);
  assert.notEqual(await hasher.hash("correct horse battery"), hash);
  assert.equal(await hasher.matches("correct horse battery", hash), true);
  assert.equal(await hasher.matches("correct horse batterY", hash), false);
  // Keyboards send é as one character, or as e and an accent.
  assert.equal(await hasher.matches("caf\u0065\u0301", await hasher.hash("caf\u00e9")), true);
});

Deno.test("no password matches a missing or damaged hash, or a hash that demands too much memory", async () => {
  const hasher = new ScryptHasher(CHEAP);
  for (const hash of [undefined, "", "scrypt", "scrypt:10:8:1::", "plain:10:8:1:AAAA:AAAA"]) {
    assert.equal(await hasher.matches("", hash), false, hash);
  }
  const huge = (await hasher.hash("x")).replace("scrypt:10", "scrypt:30");
  assert.equal(await hasher.matches("x", huge), false);
});

Deno.test("two passwords are hashed at once, 16 wait, and further ones are refused", async () => {
  const hasher = new ScryptHasher(CHEAP);
  const results = await Promise.allSettled(Array.from({ length: 25 }, () => hasher.hash("x")));
  const refused = results.filter((one) => one.status === "rejected");
  assert.equal(refused.length, 25 - 18);
  assert.ok(refused.every(({ reason }) => reason instanceof FleetError));
  assert.match(await hasher.hash("x"), /^scrypt/);
});

Deno.test("a real hash has the cost that the docs name", async () => {
  const hasher = new ScryptHasher();
  const hash = await hasher.hash("x");
  assert.match(hash, /^scrypt:17:8:1:/);
  assert.equal(await hasher.matches("x", hash), true);
});
