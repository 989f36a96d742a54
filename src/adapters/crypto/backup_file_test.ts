import assert from "node:assert/strict";
import { Keyring, openBackup, sealBackup } from "./backup_file.ts";

const content = new TextEncoder().encode("state ".repeat(1000));

Deno.test("a backup only opens with its passphrase, and hides its content", async () => {
  const file = await sealBackup(content, "correct horse");
  assert(file.length < content.length);
  assert(!new TextDecoder("latin1").decode(file).includes("state "));
  assert.deepEqual(await openBackup(file, "correct horse"), content);
  await assert.rejects(openBackup(file, "correct hors"), /cannot be opened/);
});

Deno.test("each guess of a backup's passphrase costs 128 MiB and two passes, and the file stores this cost", async () => {
  const file = await sealBackup(content, "correct horse");
  assert.equal(new TextDecoder().decode(file.subarray(0, 8)), "FLEETBK2");
  assert.deepEqual([...file.subarray(8, 11)], [17, 8, 2]);
  // An excessive or zero cost, or a newer format, is refused before any key derivation.
  for (const cost of [[31, 8, 1], [17, 255, 1], [17, 8, 255], [0, 8, 1], [17, 0, 1], [17, 8, 0]]) {
    const evil = file.slice();
    evil.set(cost, 8);
    await assert.rejects(openBackup(evil, "correct horse"), /header is damaged/, cost.join(" "));
  }
  const later = file.slice();
  later[7] = "3".charCodeAt(0);
  await assert.rejects(openBackup(later, "correct horse"), /format 3.*use a newer fleet/);
});

Deno.test("a changed byte, a truncated file and a file of another kind are detected", async () => {
  const file = await sealBackup(content, "correct horse");
  for (const at of [0, 10, 30, file.length - 1]) {
    const changed = file.slice();
    changed[at]! ^= 1;
    await assert.rejects(
      openBackup(changed, "correct horse"),
      /cannot be opened|not a fleet backup|damaged/,
    );
  }
  await assert.rejects(
    openBackup(file.subarray(0, file.length - 5), "correct horse"),
    /cannot be opened/,
  );
  await assert.rejects(openBackup(new Uint8Array(3), "correct horse"), /not a fleet backup/);
});

Deno.test("a keyring derives a key once, and its files need the passphrase but no keyring", async () => {
  const [keyring, content] = [new Keyring(), Uint8Array.of(1, 2, 3)];
  const first = await sealBackup(content, "the passphrase", keyring);
  const second = await sealBackup(content, "the passphrase", keyring);
  assert.notDeepEqual(first, second);
  assert.deepEqual(await openBackup(second, "the passphrase"), content);
  await assert.rejects(openBackup(second, "another one", keyring), { kind: "unauthorized" });
  const keyOf = (salt: number) => keyring.keyOf("a", Uint8Array.of(salt), { logN: 1, r: 1, p: 1 });
  assert.equal(await keyOf(1), await keyOf(1));
  assert.notDeepEqual(await keyOf(1), await keyOf(2));
});
