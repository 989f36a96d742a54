/** The stored form of a finding, and its words in messages. */
import { type Infer, obj, oneOf, str } from "@/src/model/json.ts";

/** A line names at most this many services. */
const MAX_NAMED = 8;

export const Finding = obj({
  Service: str,
  Result: oneOf(["works", "failed", "not-checked"]),
  /** What was observed, or why nothing could be, as words after the name: `is healthy`. */
  Why: str,
});
export type Finding = Infer<typeof Finding>;

/** The result that stands for each answer of the judge. */
export const RESULT_OF_ANSWER = {
  serves: "works",
  runs: "not-checked",
  rests: "not-checked",
  starts: "not-checked",
  fails: "failed",
} as const satisfies Record<string, Finding["Result"]>;

export const FINDING_TITLES = {
  "failed": "Failed",
  "works": "Works",
  "not-checked": "Not checked",
} as const satisfies Record<Finding["Result"], string>;

export const findingText = ({ Service, Why }: Finding): string => `${Service} ${Why}`;

export const lacksHealthCheck = ({ Result, Why }: Finding): boolean =>
  Result === "not-checked" && /^has no (known )?health check/.test(Why);

export function withResult(
  findings: readonly Finding[] = [],
  result: Finding["Result"],
): Finding[] {
  return findings.filter(({ Result }) => Result === result);
}

export function findingsText(findings: readonly Finding[]): string {
  const texts = findings.slice(0, MAX_NAMED).map(findingText);
  if (findings.length > MAX_NAMED) texts.push(`and ${findings.length - MAX_NAMED} more`);
  return texts.join("; ");
}

/** One line for each result that some service has. */
export function findingLines(findings: readonly Finding[] | undefined): string[] {
  return (["works", "not-checked", "failed"] as const).flatMap((result) => {
    const matching = withResult(findings, result);
    return matching.length > 0 ? `${FINDING_TITLES[result]}: ${findingsText(matching)}` : [];
  });
}
