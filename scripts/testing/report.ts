/** The text that a test run prints. */
import type { Result } from "./job.ts";

const SLOWEST = 5;
/** A failed job shows this many of its last lines. Its log has all of them. */
const OUTPUT_LINES = 200;

/** One line for a job that has ended. A failed job shows its output first. */
export function progressOf({ job, seconds, passed, failed }: Result, output: string): string {
  const line = `${job.name} (${seconds.toFixed(0)} s, ${passed} passed)`;
  if (failed === 0) return `ok     ${line}`;
  const lines = output.trimEnd().split("\n").filter((line) => !/^\S.* \.\.\. ok \(/.test(line));
  return [...lines.slice(-OUTPUT_LINES), `FAILED ${line}`].join("\n");
}

/** The end of a run. Its last line has the totals. */
export function summaryOf(
  results: readonly Result[],
  { skipsFail }: { readonly skipsFail: boolean },
): { readonly text: string; readonly success: boolean } {
  const skipped = results.flatMap(({ skipped }) => skipped);
  const passed = results.reduce((sum, { passed }) => sum + passed, 0);
  const failed = results.reduce((sum, { failed }) => sum + failed, skipsFail ? skipped.length : 0);
  const slowest = results.filter(({ seconds }) => seconds > 0)
    .sort((a, b) => b.seconds - a.seconds).slice(0, SLOWEST)
    .map(({ job, seconds }) => `${seconds.toFixed(0).padStart(4)} s  ${job.name}`);
  const failures = results.flatMap(({ job, failures }) =>
    failures.map((text) => `${job.name}: ${text}`)
  );
  const text = [
    ...section("The slowest:", slowest),
    ...section(skipsFail ? "Skipped, which is a failure here:" : "Skipped:", byReason(skipped)),
    ...section("What failed:", failures),
    `${passed} passed, ${failed} failed` +
    (skipped.length > 0 && !skipsFail ? `, ${skipped.length} skipped` : ""),
  ].join("\n");
  return { text, success: failed === 0 && passed > 0 };
}

/** Groups skipped tests under the reason that ends their name, as in `a test [needs root]`. */
function byReason(skipped: readonly string[]): string[] {
  const parts = skipped.map((text) => /^(.*?) \[(.*)\]$/s.exec(text)?.slice(1) ?? [text]);
  return [...Map.groupBy(parts, ([, reason = "no reason given"]) => reason)]
    .map(([reason, tests]) => [`${reason}:`, ...tests.map(([name]) => name)].join("\n"));
}

function section(title: string, items: readonly string[]): string[] {
  if (items.length === 0) return [];
  return [title, ...items.map((item) => `  ${item.replaceAll("\n", "\n    ")}`)];
}
