/** Compares two versions of a stack. */
import type { ProjectEntry } from "@/src/model/stacks/stack_project.ts";
import type { Version } from "../../records/model/stack.ts";

export type Content = Pick<Version, "File" | "Project" | "Overrides" | "Parts">;

/** Whether two versions have the same files, variables, images, configs and secrets. */
export function runsTheSame(earlier: Content, later: Content): boolean {
  // Of a version without parts, only the files can be compared.
  const comparesParts = earlier.Parts !== undefined;
  return fingerprint(earlier, comparesParts) === fingerprint(later, comparesParts);
}

function fingerprint({ File, Project, Overrides, Parts }: Content, withParts: boolean): string {
  const valuesOf = (entries: readonly ProjectEntry[] = []) =>
    entries.map(({ Name, Value, Secret = false }) => [Name, Value, Secret]);
  const parts = withParts ? Parts : undefined;
  return JSON.stringify([
    File,
    Overrides,
    valuesOf(Project?.Variables),
    valuesOf(Project?.Files),
    parts?.Services.map(({ Name, Image }) => [Name, Image]).sort(),
    parts?.Files.map(({ ID }) => ID).sort(),
  ]);
}
