import assert from "node:assert/strict";
import { generateX25519Identity } from "age-encryption";
import { parseAllDocuments } from "yaml";
import { AGE_KEY, SOPS_FILES, sopsBytes, sopsText } from "@/tests/support/repos/sops_files.ts";
import { withoutSops } from "./sops.ts";

const read = async (name: string, text = sopsText(name), key = AGE_KEY) =>
  new TextDecoder().decode(await withoutSops(name, new TextEncoder().encode(text), key));

/** The content of a file without its comments and layout. */
function meaning(name: string, text: string): unknown {
  if (name.endsWith(".json")) return JSON.parse(text);
  if (!name.endsWith(".yaml")) return text.replaceAll(/^[#;].*\n/gm, "").trim();
  return parseAllDocuments(text, { merge: true }).map((document) => document.toJS());
}

for (const name of SOPS_FILES) {
  Deno.test(`${name} is decrypted as sops decrypts it`, async () => {
    const expected = meaning(name, sopsText(`${name}.plain`));
    assert.deepEqual(meaning(name, await read(name)), expected);
    const fromWindows = sopsText(name).replaceAll("\n", "\r\n");
    assert.deepEqual(meaning(name, await read(name, fromWindows)), expected);
  });
}

Deno.test("files that sops has encrypted keep every byte and digit", async () => {
  const whole = await withoutSops("logo.png", sopsBytes("whole.bin"), AGE_KEY);
  assert.deepEqual(whole, sopsBytes("whole.bin.plain"));
  for (const name of ["types.yaml", "partly.yaml"]) {
    assert.match(await read(name), /^big: 9007199254740993$/m);
  }
  assert.equal(await read("f", "plain: ENC"), "plain: ENC");
});

Deno.test("a sops file with removed, added, repeated or replaced entries is refused", async () => {
  const changes: [name: string, from: RegExp, to: string][] = [
    ["variables.env", /^A=.*\n/m, ""],
    ["variables.env", /^A=.*/m, "A=2"],
    ["variables.env", /^/, "ADMIN=1\n"],
    ["variables.env", /^/, "ADMIN: 1\n"],
    ["variables.env", /^sops_mac=.*\n/m, ""],
    ["variables.env", /^sops_lastmodified=2/m, "sops_lastmodified=1"],
    ["variables.env", /^/, "ADMIN=1\nsops_mac_only_encrypted=true\n"],
    ["list.yaml", /^ {4}- .*str\]\n/m, "$&$&"],
    ["list.yaml", /type:str/, "type:comment"],
    ["types.yaml", /type:str/, "type:int"],
    ["types.yaml", /^int:/m, "moved:"],
    ["types.yaml", /^password: (.*)/m, "password: &p $1\nshown: *p"],
    ["documents.yaml", /---[^]*/, ""],
    ["documents.yaml", /$/, "---\nadmin: true\n"],
    ["partly.yaml", /int: 12/, "int: 13"],
    ["mac_only.yaml", /^password: .*/m, "password: mine"],
    ["types.json", /\{/, '{"admin": true,'],
    ["settings.ini", /^user .*\n/m, ""],
    ["whole.bin", /"data": ".*"/, '"data": "mine"'],
  ];
  for (const [name, from, to] of changes) {
    const changed = sopsText(name).replace(from, to);
    await assert.rejects(read(name, changed), /cannot be decrypted[:;] /, `${name}: ${from} ${to}`);
  }
});

Deno.test("errors about sops files give the reason, and quote neither file nor key", async () => {
  const name = "list.yaml";
  await assert.rejects(withoutSops(name, sopsBytes(name), undefined), /with --age-key-file/);
  await assert.rejects(read(name, undefined, await generateX25519Identity()), /is for others/);
  await assert.rejects(read(name, undefined, "AGE-SECRET-KEY-1HUNTER2"), /age key is damaged/);
  await assert.rejects(
    read(name, `a: *hunter2\n${sopsText(name)}`),
    ({ message }: Error) => /line 1 /.test(message) && !message.includes("hunter2"),
  );
});
