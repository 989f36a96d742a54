import assert from "node:assert/strict";
import type { ProjectEntry } from "@/src/model/stacks/stack_project.ts";
import { renamed, withDotEnv } from "./entries.ts";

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

Deno.test("a name takes back only the mark that it has given", () => {
  const typed = (name: string, Secret: boolean) => {
    let entry: ProjectEntry = { Name: "", Value: "", Secret };
    for (const letter of name) entry = renamed(entry, entry.Name + letter);
    return entry.Secret;
  };
  assert.equal(typed("KEYBOARD", true), true);
  assert.equal(typed("KEYBOARD", false), false);
  assert.equal(typed("DB_PASSWORD", false), true);
});
