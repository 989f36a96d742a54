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

/** The files whose texts the doctor prints as problems. */
const OF_PROBLEMS = [
  "src/features/checkups",
  "src/features/schedules/core",
  "src/roles/agent",
];

Deno.test("no problem advises the doctor, which prints the problems", async () => {
  const advice = (await sourceLines(OF_PROBLEMS)).filter((line) => /(?<!`)fleet doctor/.test(line));
  assert.deepEqual(advice, []);
});

/** A caught error, or a field in which a record stores one. */
const CAUGHT = /: \$\{(messageOf\(|errorLine\(|(error|cause)\.message|[\w.?]*(Problem|Reason)\})/;
/** Words before a caught error. A bare name, as in `network ${name}: …`, is no failure. */
const CHAIN = new RegExp(`([a-z]|\\w \\w+ \\$\\{[^}]*\\})${CAUGHT.source}`);
/** The prefixes of errors and warnings, a state, and a file's failure, whose cause is the system's one reason. */
const SINGLE = /(`error|`warning|`failed|cannot be (read|created)|cannot (read|create) \S+): \$\{/;
/** Docker's own texts, which its clients and their users' scripts match. */
const DOCKERS = /from daemon: |Error grabbing logs: |toomanyrequests: |Failed to remove /;

Deno.test("a message adds a cause only through withCause", async () => {
  const chains = (await sourceLines(["cli", "src"]))
    .filter((line) => CHAIN.test(line))
    .filter((line) => ![SINGLE, DOCKERS].some((exempt) => exempt.test(line)));
  assert.deepEqual(chains, []);
});

/** A call of a logger, up to the end of the line with its text. */
const LOG = /\.log\(\s*[^,\n]+,\s*.*/g;

/** The lines of the source without tests and logs, each as `FILE: LINE`. */
async function sourceLines(folders: readonly string[]): Promise<string[]> {
  const files = (await sourceFiles(folders)).filter((file) => !file.endsWith("_test.ts"));
  return files.flatMap((file) =>
    sourceText(file).replace(LOG, "").split("\n").map((line) => `${file}: ${line.trim()}`)
  );
}
