import assert from "node:assert/strict";
import { parseDotEnv, parseEnvFile, readDifferently } from "@/src/core/stack/variables/env_file.ts";
import { fuzzTexts, refusal } from "../support/fuzzed_text.ts";

/** Stands for a password. A variable's name cannot contain it. */
const SECRET = "§";
const FILE =
  `# note\nA=§\nexport B="§ $A \\n"\nC='§\n§' # note\nD: \${A:-§}\nE=\${F-\${A:?§}} #\nG\n`;
const WORDS = [
  ..."\"'\\$#=: \t\n\r\0}\u2028\ufeff§",
  ...["${", "${A", "${X?", "${X:-", "$A", "\nA=$A$A", "\\'", "' #", "\\'#", "export ", "__proto__"],
];

Deno.test("a file of variables is read, or refused by its line and without its content", () =>
  fuzzTexts(1_500, (dice) => dice.mutated(FILE, WORDS), async (text) => {
    readDifferently(text);
    for (const parse of [parseDotEnv, parseEnvFile]) {
      try {
        for (const [name] of parse(".env", text, () => undefined)) assert.match(name, /^[^\s=]+$/);
      } catch (error) {
        assert.match(refusal(error), /^\.env:\d+: /);
        assert(!refusal(error).includes(SECRET), refusal(error));
      }
    }
  }));
