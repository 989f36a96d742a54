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

/** A caught error, or a value whose name says that it holds a cause. */
const CAUSE_CALL = /(messageOf|errorLine|reasons?Of|causeOf|failureText)\(/;
const CAUSE_NAME =
  /[\w.?!]*\b([Pp]roblem|[Rr]eason|[Ww]hy|Err|error|[Mm]essage|cause|failure|[Rr]efusal|obstacle|fault|said|detail)\b/;
/** Words before a cause. A bare name, as in `network ${name}: …`, is no failure. */
const FAILURE = /([a-z`]|\w \w+ \$\{[^}]*\})/;
const CHAIN = new RegExp(`${FAILURE.source}: \\$\\{(${CAUSE_CALL.source}|${CAUSE_NAME.source})`);
/** Labels that are no failures, and a file's failure, whose cause is the system's one reason. */
const SINGLE =
  /(`error|`warning|`WARNING|\blast|replicas|on network \S+|cannot be (read|created)|cannot (read|create) \S+): \$\{/;
/** Docker's own texts, which its clients and their users' scripts match. */
const DOCKERS =
  /(from daemon|Error grabbing logs|toomanyrequests|heartbeat failure|(update|rollback) paused|`task): |Failed to remove /;

Deno.test("a message adds a cause only through withCause", async () => {
  const chains = (await sourceLines(["cli", "src", "ui"]))
    .filter((line) => CHAIN.test(line))
    .filter((line) => ![SINGLE, DOCKERS].some((exempt) => exempt.test(line)));
  assert.deepEqual(chains, []);
});

/** A call of a logger, up to the end of the line with its text. */
const LOG = /\.log\(\s*[^,\n]+,\s*.*/g;

/** The formatter breaks a long template at the start of a value. */
const BROKEN_VALUE = /\$\{\n\s*/g;

/** The lines of the source without tests and logs, each as `FILE: LINE`. */
async function sourceLines(folders: readonly string[]): Promise<string[]> {
  const files = (await sourceFiles(folders)).filter((file) => !/_test\.tsx?$/.test(file));
  return files.flatMap((file) =>
    sourceText(file).replace(LOG, "").replace(BROKEN_VALUE, "${").split("\n").map((line) =>
      `${file}: ${line.trim()}`
    )
  );
}
