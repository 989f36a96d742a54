import { listDomains } from "../model/listed_domain.ts";
import { shellWord } from "../../../base/shell_words.ts";
import type { View } from "../../../model/view.ts";
import { action, fine } from "../../../model/problem.ts";
import type { Check, Problem } from "../../../model/problem.ts";

/** At most this many working domains are listed. */
const MAX_NAMED = 50;

export function* problems(view: View, nowMs: number): Iterable<Check> {
  const failed = [...view.all("certificate")].filter((certificate) => certificate.Problem);
  for (const { Spec: { Name }, Problem = "" } of failed) {
    yield {
      ...problemOf(Name, Problem),
      Kind: "domain-certificate",
      Title: "A domain has no certificate that browsers trust",
      Actions: [action("Order again…", `#/domains/retry/${Name}`)],
    };
  }
  const told = new Set(failed.map((certificate) => certificate.Problem));
  let named = 0;
  for (const { Name, Problem, To, Service, Port, Until } of listDomains(view, nowMs)) {
    if (Problem && !told.has(Problem)) yield problemOf(Name, Problem);
    if (Problem || named++ >= MAX_NAMED) continue;
    const until = Until === undefined ? "" : `, certificate until ${Until.slice(0, 10)}`;
    yield fine(`domain ${Name}`, `leads to ${To ?? `${Service}:${Port}`}${until}`);
  }
}

const problemOf = (name: string, Sentence: string): Problem => ({
  Kind: "domain-unserved",
  // A service without tasks was stopped, or has a problem of its own.
  Severity: /^no task of|is being (made|ordered)$/.test(Sentence) ? "notice" : "warning",
  Subject: `domain ${name}`,
  Title: "A domain has a problem",
  Sentence,
  WayOut: `after fixing it: fleet domain retry ${shellWord(name)}`,
  Page: "#/domains",
});
