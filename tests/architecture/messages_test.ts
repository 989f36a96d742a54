/** Two kinds of bad messages: advice to type the same command again, and chains of errors. */
import assert from "node:assert/strict";
import { FAULT_KINDS } from "@/src/base/fault_kinds.ts";
import { sourceFiles, sourceText } from "./source_files.ts";

/** The expected outputs that have every verb. Each block begins with its command. */
const TRANSCRIPTS = [
  "cli/compose/testdata/output.txt",
  "cli/repo/testdata/output.txt",
  "cli/testdata/more_output.txt",
  "cli/testdata/output.txt",
  "cli/testdata/stack_data.txt",
  "cli/testdata/volume_backups.txt",
];

/** Whether `text` names `command` with no further word, such as a flag or another machine. */
const advises = (text: string, command: string): boolean =>
  text.split(command).slice(1).some((rest) => /^(["'.,;)\n]|$)/.test(rest));

Deno.test("no command advises itself", () => {
  const blocks = TRANSCRIPTS.flatMap((file) => sourceText(file).split(/^\$ /m).slice(1));
  const circular = blocks.filter((block) => {
    const [command, ...output] = block.split("\n");
    return advises(output.join("\n"), command!);
  });
  assert.deepEqual(circular, []);
});

Deno.test("no fault advises the doctor, which prints the faults", () => {
  const ways = Object.values(FAULT_KINDS).map(({ wayOut }) => wayOut);
  assert.deepEqual(ways.filter((way) => advises(way, "fleet doctor")), []);
});

/** Words and a colon before a caught error. A bare name, as in `${node}: …`, is no failure. */
const CHAIN = /[a-z]: \$\{(messageOf\(|errorLine\(|(error|cause)\.message)/;
/** The prefixes of all errors, and a file's failure, whose cause is the system's one reason. */
const SINGLE = /(`error|from daemon|cannot be (read|created)): \$\{/;

Deno.test("the command line and deployments add a cause only through withCause", async () => {
  const folders = ["build", "deploy", "read"].map((name) => `src/features/stacks/${name}`);
  const files = await sourceFiles(["cli", "src/client", ...folders]);
  const chains = files.filter((file) => !file.endsWith("_test.ts")).flatMap((file) =>
    sourceText(file).split("\n")
      .filter((line) => CHAIN.test(line) && !SINGLE.test(line))
      .map((line) => `${file}: ${line.trim()}`)
  );
  assert.deepEqual(chains, []);
});
