const nameIn = (line: string) => line.split("=", 1)[0]!.trim();

/**
 * Three-way merge of a list with one entry per line. Takes the user's edits, from the `opened` text
 * to the `typed` text, and applies them to the `newest` text.
 */
export function mergedLines(newest: string, opened: string, typed: string): string {
  if (newest === opened) return typed;
  const [now, before, wanted] = [newest, opened, typed].map((text) => text.split("\n"));
  const kept = wanted!.filter((line) =>
    line !== "" && (!before!.includes(line) || now!.includes(line))
  );
  const changed = new Set(kept.filter((line) => !before!.includes(line)).map(nameIn));
  const added = now!.filter((line) => !before!.includes(line) && !changed.has(nameIn(line)));
  return [...kept, ...added].join("\n");
}
