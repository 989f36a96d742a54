import assert from "node:assert/strict";
import { withDotEnv } from "./entries.ts";

Deno.test("a pasted .env marks passwords, and the values that contain them", () => {
  const text = "# note\nexport TZ=UTC # zone\nDB_PASSWORD='a$b'\nDSN=x ${DB_PASSWORD}\nPIN=1\nKEY=";
  const all = withDotEnv([{ Name: "PIN", Secret: true }], text);
  assert.deepEqual(all.map(({ Name, Value, Secret }) => `${Name}=${Value}${Secret ? "!" : ""}`), [
    "PIN=1!",
    "TZ=UTC",
    "DB_PASSWORD=a$b!",
    "DSN=x a$b!",
    "KEY=",
  ]);
  assert.throws(() => withDotEnv([], "A=pa$sword"), /single quotes/);
});
