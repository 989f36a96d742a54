import assert from "node:assert/strict";
import { recordFrom } from "../../records/model/stack_backup.ts";
import { recordSeal } from "./record_seal.ts";

Deno.test("a node's key neither reads nor forges the record of a stack's backup", async () => {
  const State = { Services: [], Networks: [], Files: [], Data: [] };
  const record = { Stack: "shop", State, Parts: [], LeftOut: [crypto.randomUUID().repeat(999)] };
  const text = JSON.stringify(record);
  const keys = { Password: "of the nodes", StatePassword: "of the person" };
  const read = (Text: string) => recordFrom(async () => ({ Text, IsLast: true }), recordSeal, keys);
  const sealed = await recordSeal.seal(text, keys.StatePassword);
  assert.ok(!atob(sealed).includes("shop"));
  assert.deepEqual(await read(sealed), record);
  for (const forged of [text, await recordSeal.seal(text, keys.Password)]) {
    await assert.rejects(read(forged), /another password, or was changed: .* --snapshot/);
  }
});
