/** Reads the output of `deno test` and of the simulators. */
import { stripVTControlCharacters } from "node:util";
import type { Outcome } from "./job.ts";

const FAILURE_LINES = 4;
const FAILURE_LINE_CHARS = 300;
/** Deno's `ok | 12 passed (3 steps) | 0 failed`, or the simulators' `12 passed, 0 failed`. */
const SUMMARY = /(\d+) passed(?: \(\d+ steps?\))?(?: \||,) (\d+) failed/g;

/** A process that failed has at least one failure, whatever it has printed. */
export function outcomeOf(output: string, success: boolean): Outcome {
  const plain = stripVTControlCharacters(output);
  const [, passed = success ? 1 : 0, failed = 0] = [...plain.matchAll(SUMMARY)].at(-1) ?? [];
  return {
    passed: Number(passed),
    failed: Math.max(Number(failed), success ? 0 : 1),
    failures: success ? [] : failuresIn(plain),
    skipped: [...plain.matchAll(/^ *(.+) \.\.\. ignored\b/gm)].map(([, name]) => name!),
  };
}

/** Without a failed test in the output, its last lines stand for the failure. */
function failuresIn(output: string): string[] {
  const found = [...output.matchAll(/^(\S.*) => \S+\nerror: /gm)].map((match) => {
    const [message = ""] = output.slice(match.index + match[0].length).split(/^\s+at /m, 1);
    return [match[1], ...linesOf(message).slice(0, FAILURE_LINES)].join("\n");
  });
  return found.length > 0 ? found : [linesOf(output).slice(-FAILURE_LINES).join("\n")];
}

function linesOf(text: string): string[] {
  return text.split("\n").filter((line) => line.trim() !== "")
    .map((line) => line.slice(0, FAILURE_LINE_CHARS));
}
