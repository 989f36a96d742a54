import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { needing } from "@/tests/support/needs.ts";
import { createRepository } from "../../save/adapters/scratch_repository.ts";
import { remainingCost } from "./nodes_key.ts";
import { RepositoryKeys } from "./repository_keys.ts";
import { Restic } from "./restic.ts";
import { idOf, keyFile, LEAST_COST } from "./restic_format.ts";

const { test } = needing("restic");
const { signal } = new AbortController();

const random = (bytes: number): string => randomBytes(bytes).toString("base64");

Deno.test("the nodes' key costs what their password has not paid of the person's key", () => {
  assert.deepEqual(remainingCost({ N: 2 ** 15, r: 8, p: 4 }), LEAST_COST);
  assert.deepEqual(remainingCost({ N: 2 ** 15, r: 8, p: 9 }), { N: 2 ** 15, r: 8, p: 5 });
  assert.deepEqual(remainingCost({ N: 2 ** 16, r: 8, p: 3 }), { N: 2 ** 16, r: 8, p: 1 });
  // Passes over less memory pay for nothing.
  assert.deepEqual(remainingCost({ N: 2 ** 17, r: 8, p: 1 }), { N: 2 ** 17, r: 8, p: 1 });
});

test("a folder gets one key for nodes, with the remaining cost, and restic can remove it", async () => {
  const url = await Deno.makeTempDir();
  try {
    const access = { url, password: "a long password", env: {} };
    const key = { encrypt: random(32), mac: { k: random(16), r: random(16) } };
    const config = { version: 1, id: "a".repeat(64), chunker_polynomial: "3da3358b4dc173" };
    await createRepository(url, { key, passwords: ["of another person"], config });
    const file = await keyFile(key, access.password, { N: 2 ** 10, r: 8, p: 131 });
    await Deno.writeFile(`${url}/keys/${idOf(file)}`, file);
    const keyNames = () => [...Deno.readDirSync(`${url}/keys`)].map(({ name }) => name);

    const keys = new RepositoryKeys(access, url);
    const { id, password } = await keys.ensureNodesKey(signal);
    assert.equal((await keys.ensureNodesKey(signal)).id, id);
    assert.equal(keyNames().length, 3);
    const name = keyNames().find((name) => name.startsWith(id));
    const { N, r, p } = JSON.parse(await Deno.readTextFile(`${url}/keys/${name}`));
    assert.deepEqual({ N, r, p }, { N: 2 ** 10, r: 8, p: 3 });

    const onNode = new Restic({ ...access, password, key: id }, `${url}/cache`);
    await onNode.command(["cat", "config", "--no-lock"], { signal });
    await keys.remove([id], signal);
    await assert.rejects(onNode.command(["cat", "config"], { signal }), { kind: "unauthorized" });
  } finally {
    await Deno.remove(url, { recursive: true });
  }
});
