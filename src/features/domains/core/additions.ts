/** Matches the first line of a section of HAProxy's configuration. */
const SECTION =
  /^(global|defaults|frontend|backend|listen|userlist|peers|resolvers|mailers|cache|program|http-errors|ring|fcgi-app|log-forward|crt-store)(?!\S)/;

interface Section {
  readonly head: string;
  readonly lines: string[];
}

/**
 * Adds users' settings to fleet's configuration:
 * - in `global` and `defaults` after fleet's settings, because HAProxy uses the last value,
 * - in fleet's other sections before fleet's rules, because HAProxy uses the first matching rule,
 * - in new sections at the end, unchanged.
 *
 * Before their first section, users may write nothing but comments. To enforce this, a validation
 * run (`isTrial`) puts any lines before that section at the top of the file, where HAProxy rejects
 * everything except comments.
 */
export function withAdditions(config: string, additions: string, isTrial = false): string {
  if (additions.trim() === "") return config;
  const own = sectionsOf(config);
  const more: Section[] = [];
  const first: Section[] = [];
  for (const section of sectionsOf(additions)) {
    const known = own.find(({ head }) => head === section.head);
    if (!known) (isTrial && section.head === "" ? first : more).push(section);
    else {
      // The global description tells fleet which configuration runs.
      const skipped = known.head === "global" ? /^\s*(description\b|$)/ : /^\s*$/;
      const lines = section.lines.filter((line) => !skipped.test(line));
      known.lines.splice(placeIn(known), 0, ...lines);
    }
  }
  return [...first, ...own, ...more]
    .map(({ head, lines }) => [...(head ? [head] : []), ...lines].join("\n"))
    .join("\n") + "\n";
}

function placeIn({ head, lines }: Section): number {
  if (head === "global" || head === "defaults") return lines.length;
  // Skip the `bind` lines of a frontend, and the comment that marks a backend's servers.
  return Math.max(0, lines.findIndex((line) => !/^\s*(bind\b|#)/.test(line)));
}

export function sectionsOf(text: string): Section[] {
  const found: Section[] = [];
  for (const line of text.replace(/\r/g, "").trimEnd().split("\n")) {
    const plain = line.trim().replace(/\s+/g, " ");
    // HAProxy recognises a section by its first word, even if the line is indented.
    if (SECTION.test(plain)) found.push({ head: plain, lines: [] });
    else if (found.length === 0) found.push({ head: "", lines: [line] });
    else found.at(-1)!.lines.push(line);
  }
  return found;
}
