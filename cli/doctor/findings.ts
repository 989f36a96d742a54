/** The lines that `fleet doctor` prints, which are also its JSON. */
import type { Check } from "@/src/model/problem.ts";

/** The result of one check. */
export interface Finding {
  readonly level: "ok" | "warning" | "error";
  /** What was checked, such as a node's name, a service's name or `cluster`. */
  readonly subject: string;
  readonly text: string;
  /** How to fix the problem; absent for the level `ok`. */
  readonly fix?: string;
  /** Set for a service that is down. It can be a warning, which keeps the exit code at 0. */
  readonly down?: true;
  /** Its kind in the list of problems, if it comes from there. */
  readonly kind?: string;
  /** Set for a finding of the level `ok` that a terminal shows too. */
  readonly note?: true;
}

export const ok = (subject: string, text: string): Finding => ({ level: "ok", subject, text });
export const note = (subject: string, text: string): Finding => ({
  ...ok(subject, text),
  note: true,
});
export const warning = (subject: string, text: string, fix: string): Finding => ({
  level: "warning",
  subject,
  text,
  fix,
});
export const trouble = (subject: string, text: string, fix: string): Finding => ({
  level: "error",
  subject,
  text,
  fix,
});

export function findingOf(check: Check): Finding {
  if (!("Kind" in check)) return ok(check.Subject, check.Sentence);
  // The doctor has already waited for unknown nodes.
  const isError = check.Severity === "error" ||
    ["node-unknown", "engine-frozen"].includes(check.Kind) ||
    (check.Kind === "engine-stopped" && check.Severity !== "notice");
  const { Subject, Sentence, WayOut, Kind: kind } = check;
  const finding = { ...(isError ? trouble : warning)(Subject, Sentence, WayOut), kind };
  return check.IsDown ? { ...finding, down: true } : finding;
}

/** Sorts by level. Within a level, the services that are down come first. */
export function worstFirst(findings: readonly Finding[]): Finding[] {
  const rank = ({ level, down }: Finding) =>
    2 * ["error", "warning", "ok"].indexOf(level) + (down ? 0 : 1);
  return findings.toSorted((a, b) => rank(a) - rank(b));
}

/**
 * Formats the findings: first the problems, each followed by its fix, then the summary. `quiet`
 * omits findings with the level `ok`.
 */
export function findingsText(findings: readonly Finding[], quiet = false): string {
  const lines: string[] = [];
  for (const { level, subject, text, fix } of worstFirst(findings)) {
    if (quiet && level === "ok") break;
    lines.push(`${level.padEnd(8)} ${subject}: ${text}`);
    if (fix) lines.push(`${" ".repeat(8)} -> ${fix}`);
  }
  if (lines.length > 0) lines.push("");
  return [...lines, summaryOf(findings)].join("\n") + "\n";
}

/** Such as `30 checks are fine, 1 warning, 0 errors.` A service that is down is never "0 errors". */
export function summaryOf(findings: readonly Finding[]): string {
  const counted = (n: number, one: string, many: string) => `${n} ${n === 1 ? one : many}`;
  const countOf = (level: Finding["level"]) => findings.filter((f) => f.level === level).length;
  const downCount = new Set(findings.filter(({ down }) => down).map(({ subject }) => subject)).size;
  const parts = [
    `${counted(countOf("ok"), "check is", "checks are")} fine`,
    counted(countOf("warning"), "warning", "warnings"),
  ];
  if (countOf("error") > 0 || downCount === 0) {
    parts.push(counted(countOf("error"), "error", "errors"));
  }
  if (downCount > 0) parts.push(`and ${counted(downCount, "service is", "services are")} down`);
  return `${parts.join(", ")}.`;
}
