import assert from "node:assert/strict";
import { withoutSops } from "@/src/features/repos/adapters/sops.ts";
import { type Dice, fuzzTexts, refusal } from "../../support/fuzzed_text.ts";
import { AGE_KEY, SOPS_FILES, sopsText } from "../../support/repos/sops_files.ts";

const WORDS = [
  ..."\"'`[]{},:=#;-&*!| \n\r\0\u2028",
  ...["\n---\n", '"""', "\n[sops]\n", "\nsops:\n", "ENC[AES256_GCM,", ",iv:", "<<: ", "? "],
  ...["\nadded=hunter3\n", "\nadded: hunter3\n", "\nadded = hunter3\n"],
];

function changedFile(dice: Dice) {
  const name = dice.pick(SOPS_FILES);
  return { name, text: dice.mutated(sopsText(name), WORDS) };
}

Deno.test("a changed sops file gains and loses no value, or is refused without its content", () =>
  fuzzTexts(120, changedFile, async ({ name, text }) => {
    const bytes = new TextEncoder().encode(text);
    const result = await withoutSops(name, bytes, AGE_KEY).catch(refusal);
    if (typeof result === "string") return assert.doesNotMatch(result, /hunter|ENC\[|AGE-/);
    // A file without the marks of sops is an ordinary file.
    if (result === bytes) return;
    const plain = new TextDecoder().decode(result);
    if (name !== "mac_only.yaml") assert.doesNotMatch(plain, /^added(=|: | = )hunter3$/m);
    for (const [value] of sopsText(`${name}.plain`).matchAll(/hunter2|ann|nginx|two|it's/g)) {
      assert(plain.includes(value), `${value} is lost`);
    }
  }));
