import { FleetError, kindOf } from "@/src/base/errors.ts";
import { segment } from "@/src/client/query.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { ago } from "../render/text.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { hasEntries, type StackProject } from "@/src/model/stacks/stack_project.ts";
import { keptFile, keptVersions } from "./kept_file.ts";
import type { DeploymentRecord } from "@/src/features/stacks/overview/listed_stack.model.ts";
import { findingLines } from "@/src/features/stacks/records/model/finding.ts";
import { authorText } from "@/src/features/stacks/overview/author_text.model.ts";
import { printable } from "@/src/base/printable.ts";
import { printJson } from "../json_flag.ts";
import { warnOfDifferences } from "./differences.ts";
import { show } from "../show.ts";

const SHAPE: ListShape = {
  headers: {
    Version: "VERSION",
    CreatedAt: "DEPLOYED",
    Author: "BY",
    Result: "RESULT",
    Warnings: "WARNINGS",
  },
  id: "Version",
};

export const verb = defineVerb({
  define: (command) =>
    command.argument("<stack>", "Name").argument("[version]", "Print this version's file")
      .value("--format <string>", "table, 'table TEMPLATE', json, or a Go template")
      .flag("--log", "Print the result, warnings and build output (default of the newest)")
      .examples(
        "fleet stack history shop",
        "fleet stack history shop 3 > compose.yaml",
        "fleet stack history --log shop",
      ),
  async run(context, [stack = "", version], flags) {
    const { client, env } = context;
    if (version !== undefined && !/^[1-9]\d{0,8}$/.test(version)) {
      throw new FleetError(
        "invalid",
        `"${version}" is not a version: see fleet stack history ${stack}`,
      );
    }
    if (flags.log) {
      const path = `/fleet/stacks/${segment(stack)}/versions/${version ?? "latest"}/record`;
      const record = await client.get<DeploymentRecord>(path);
      if (flags.format === "json") return printJson(context, record);
      return void env.stdout.write(recordText(record, env.now()));
    }
    if (version !== undefined) {
      const File = await keptFile(context, stack, Number(version));
      const Project = await visibleProject(context, stack, version);
      if (flags.format === "json") {
        return printJson(context, { Version: Number(version), File, ...(Project && { Project }) });
      }
      env.stdout.write(File);
      if (Project) context.warn(projectNote(stack, version, Project));
      return;
    }
    const versions = await keptVersions(context, stack);
    // Programs read the other formats, so these have the plain author.
    const isForPeople = !flags.format || flags.format === "table";
    const rows = versions.map((kept) => ({
      Version: String(kept.Version),
      CreatedAt: ago(kept.Time, env.now()),
      Author: isForPeople ? authorText(kept) : kept.Author,
      Result: kept.Undone ? "undone" : kept.Result ?? "",
      Warnings: String(kept.WarningCount || ""),
    }));
    show(env, renderList(SHAPE, rows, flags));
    await warnOfDifferences(context, stack);
  },
});

/** The version's variables and other files. Undefined if it has none that the person may see. */
async function visibleProject(
  { client }: VerbContext,
  stack: string,
  version: string,
): Promise<StackProject | undefined> {
  const path = `/fleet/stacks/${segment(stack)}/versions/${version}/project`;
  const project = await client.get<StackProject>(path).catch((error: unknown) => {
    if (!["forbidden", "not-found"].includes(kindOf(error))) throw error;
  });
  return project && hasEntries(project) ? project : undefined;
}

function projectNote(stack: string, version: string, { Variables, Files }: StackProject): string {
  const variables = Variables.map(({ Name }) => Name).join(", ");
  const others = Files.map(({ Name }) => Name).filter((name) => !variables || name !== ".env");
  const names = variables ? [`.env (${variables})`, ...others] : others;
  return `Version ${version} also has ${
    names.join(", ")
  }: --format json shows what is not secret, ` +
    `and "fleet stack checkout ${stack}" writes all files of the newest version.`;
}

function recordText(record: DeploymentRecord, nowMs: number): string {
  const { Version, Time, Result = "no result was kept", Reason, Warnings, Output } = record;
  const result = record.Undone ? "undone" : Result;
  const sections = [
    `Version ${Version}, ${ago(Time, nowMs)} by ${authorText(record)}: ${result}`,
    Reason || findingLines(record.Findings).join("\n"),
    Warnings.map((warning) => `Warning: ${warning}`).join("\n"),
    Output.trimEnd(),
  ];
  return printable(`${sections.filter(Boolean).join("\n\n")}\n`);
}
