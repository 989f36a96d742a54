import { FleetError } from "@/src/base/errors.ts";
import { withLineFeeds } from "@/src/base/lines.ts";

/**
 * Parses an `--env-file`. A line with only a `NAME` takes its value from `variable(NAME)`, and is
 * dropped if that returns undefined. Comments and empty lines are skipped.
 * @throws FleetError invalid
 */
export function parseEnvironmentFile(
  path: string,
  text: string,
  variable: (name: string) => string | undefined,
): string[] {
  const out: string[] = [];
  for (const [index, raw] of withLineFeeds(text).split("\n").entries()) {
    const line = raw.trimStart();
    if (line === "" || line.startsWith("#")) continue;
    const name = line.split("=", 1)[0] ?? "";
    if (name === "" || /\s/.test(name)) {
      throw new FleetError(
        "invalid",
        `${path}:${index + 1}: the start of this line is not a variable name: write NAME=value`,
      );
    }
    const entry = withValue(line, variable);
    if (entry.includes("=")) out.push(entry);
  }
  return out;
}

/**
 * Expands a bare `NAME` to `NAME=value`, using `variable` to look up the value. If there is no
 * value, the name stays bare, which unsets the variable in the container.
 */
export function withValue(text: string, variable: (name: string) => string | undefined): string {
  if (text.includes("=")) return text;
  const value = variable(text);
  return value === undefined ? text : `${text}=${value}`;
}
