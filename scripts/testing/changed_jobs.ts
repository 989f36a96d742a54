/** The jobs of `deno task ok changed`, and the text that says what they leave unchecked. */
import { existsSync } from "node:fs";
import { importedFiles, sourceFiles, sourceText } from "@/tests/architecture/source_files.ts";
import { fromRoot } from "../run.ts";
import { affected, type Checkout, type Source } from "./affected.ts";
import { changesOf } from "./changes.ts";
import type { Job } from "./job.ts";
import { okJobs, plainTestJobs, plainTests, SOURCES } from "./plain_jobs.ts";

const LEFT_LIST = "dist/test-logs/left-out.txt";
/** The kinds of files that `deno fmt` and `deno lint` read. Both skip those that deno.json excludes. */
const FORMATTED = /(?<!^docs\/openapi)\.([cm]?[jt]sx?|jsonc?|ya?ml|css|html|svg)$/;
const LINTED = /\.[cm]?[jt]sx?$/;

export interface Plan {
  readonly jobs: readonly Job[];
  /** What to print before the jobs run, and after them. */
  readonly before: string;
  readonly after: string;
}

export async function readCheckout(): Promise<Checkout> {
  const sources = new Map<string, Source>();
  for (const file of await sourceFiles(SOURCES)) {
    sources.set(file, { text: sourceText(file), imports: await importedFiles(file) });
  }
  return { sources, tests: plainTests() };
}

export async function changedPlan(revision?: string): Promise<Plan> {
  const { since, files } = await changesOf(fromRoot(""), revision);
  const checkout = await readCheckout();
  const { types, tests, left, unknown } = affected(files, checkout);
  const compared = `Files changed since ${since}: ${files.length}.`;
  if (unknown.length > 0) {
    const before = `${compared} All checks run, because any can depend on ${unknown.join(", ")}.`;
    return { jobs: okJobs(), before, after: "These were all checks of `deno task ok`." };
  }
  await Deno.mkdir(fromRoot("dist/test-logs"), { recursive: true });
  await Deno.writeTextFile(fromRoot(LEFT_LIST), left.map((file) => `${file}\n`).join(""));
  const present = files.filter((file) => existsSync(fromRoot(file)));
  const formatted = present.filter((file) => FORMATTED.test(file) && !file.includes("/testdata/"));
  return {
    jobs: [
      ...jobOn("types", ["check", "--quiet"], types),
      ...plainTestJobs(tests, "affected tests"),
      ...jobOn("format", ["fmt", "--config=deno.json", "--check"], formatted),
      ...jobOn(
        "lint",
        ["lint", "--config=deno.json", "--quiet"],
        present.filter((file) => LINTED.test(file)),
      ),
    ],
    before: compared,
    after: [
      `This run had ${tests.length} of the ${checkout.tests.length} test files of \`deno task ok\`.`,
      ...left.length > 0
        ? [
          `Of the others, ${left.length} also load a changed file: see ${LEFT_LIST}.`,
          "Only `deno task ok` runs those and checks all types.",
        ]
        : [],
    ].join("\n"),
  };
}

/** Without files there is no job, because Deno would take them all. */
function jobOn(subject: string, args: readonly string[], files: readonly string[]): Job[] {
  if (files.length === 0) return [];
  const name = `${subject} of the ${subject === "types" ? "affected" : "changed"} files`;
  return [{ name, args: [...args, ...files.map((file) => `./${file}`)] }];
}
