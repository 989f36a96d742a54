/** Labels as text, one per line. */
export function linesOfLabels(labels: Readonly<Record<string, string>>): string {
  return Object.entries(labels).sort(([a], [b]) => a < b ? -1 : 1)
    .map(([key, value]) => value === "" ? key : `${key}=${value}`).join("\n");
}

/**
 * Parses text that has one label per line.
 * @throws Error if a line is malformed; the message quotes the line
 */
export function labelsOf(text: string): Record<string, string> {
  const lines = text.split("\n").map((line) => line.trim()).filter((line) => line !== "");
  return Object.fromEntries(lines.map((line) => {
    const [, key, value = ""] = /^([^=\s]+)(?:=(.*))?$/.exec(line) ?? [];
    if (key === undefined) throw new Error(`"${line}" is not a label: write it like zone=a.`);
    return [key, value];
  }));
}

/**
 * Applies the user's edits to the labels as they are now (`newest`). The edits are the differences
 * between the labels that the form showed at first (`opened`) and the labels that the user entered
 * (`typed`).
 */
export function mergedLabels(
  newest: Readonly<Record<string, string>>,
  opened: Readonly<Record<string, string>>,
  typed: Readonly<Record<string, string>>,
): Record<string, string> {
  // The form trims trailing spaces from values. Do not mistake that for a change by the user.
  const changed = Object.entries(typed).filter(([key, value]) => opened[key]?.trimEnd() !== value);
  const rest = Object.entries(newest).filter(([key]) => key in typed || !(key in opened));
  return Object.fromEntries([...rest, ...changed]);
}
