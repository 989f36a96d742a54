/**
 * The name and address of a lab host. They are masked when the outputs of two hosts are compared.
 */
export interface Local {
  readonly name: string;
  readonly address: string;
}

const REPLACED: readonly (readonly [RegExp, string])[] = [
  [/-----BEGIN [A-Z ]+-----[\s\S]*?-----END [A-Z ]+-----(\\n)?/g, "<pem>"],
  [/SWMTKN-1-[0-9a-z]{50}-[0-9a-z]{25}/g, "<token>"],
  [/SWMKEY-1-[A-Za-z0-9+/]{43}/g, "<key>"],
  [/\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)/g, "<time>"],
  [/\b\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(\.\d+)? \+0000 utc\b/gi, "<time>"],
  [/\b[a-z0-9]{25}\b/g, "<id>"],
  [/\b[0-9a-f]{64}\b/g, "<hex>"],
  [/(?<=\.\d\.)[a-z0-9]{12}(?=@)/g, "<id>"],
  [/^[a-z0-9]{12}(?= {2}|$)/gm, "<id>"],
  [/(?<="ID":")[a-z0-9]{12}(?=")/g, "<id>"],
  // Any other shortened id: 12 letters and digits, with at least one of each.
  [/\b(?=[a-z]*\d)(?=[0-9]*[a-z])[a-z0-9]{12}\b/g, "<id>"],
  [
    /\b(\d+ (seconds?|minutes?|hours?)|Less than a second|About an? (minute|hour)) ago\b/gi,
    "<ago>",
  ],
  [/"Index": \d+/g, '"Index": <n>'],
  [/\bhas \d+ of /g, "has <n> of "],
];
const ZERO_TIME = "0001-01-01T00:00:00Z";

/** Replaces values that differ in every run by placeholders such as `<time>`. */
export function normalise(text: string, { name, address }: Local): string {
  let result = text.replaceAll(address, "<address>")
    .replace(new RegExp(`(?<![\\w-])${name}(?![\\w-])`, "g"), "<host>")
    .replaceAll(ZERO_TIME, "<no time>");
  for (const [pattern, kind] of REPLACED) result = result.replace(pattern, kind);
  return result;
}

/**
 * The lines of a program's output, without empty lines. Column padding is collapsed to one space.
 */
export function outputLines(text: string, local: Local): string[] {
  return normalise(text, local).split("\n")
    .map((line) => line.replace(/(?<=\S)[ \t]+/g, " ").trimEnd())
    .filter((line) => line !== "");
}

/**
 * Numbers that differ in every run or on every host: object versions, process ids, times,
 * resources.
 */
const COUNTERS =
  /(^|\.)(Version\.Index|PID|SpecVersion\.Index|LastExecution|timeNano|time|Description\.Resources\.\w+)$/;
const ALLOCATED = /(^|\.)(VirtualIPs\[\d+\]\.Addr|NetworksAttachments\[\d+\]\.Addresses\[\d+\])$/;
const DER = /(^|\.)CertIssuer(Subject|PublicKey)$/;

/**
 * A JSON answer as lines `path = value`, with sorted keys. The members of a top-level list are
 * sorted by name, or by slot for tasks.
 */
export function jsonLines(value: unknown, local: Local): string[] {
  const lines: string[] = [];
  flatten(value, "", lines, local);
  return lines;
}

function flatten(value: unknown, path: string, lines: string[], local: Local): void {
  if (Array.isArray(value)) {
    if (value.length === 0) lines.push(`${path || "."} = []`);
    const members = path === "" ? value.toSorted(byName) : value;
    for (const [i, member] of members.entries()) flatten(member, `${path}[${i}]`, lines, local);
    return;
  }
  if (typeof value === "object" && value !== null) {
    const keys = Object.keys(value).sort();
    if (keys.length === 0) lines.push(`${path || "."} = {}`);
    for (const key of keys) {
      const member = (value as Record<string, unknown>)[key];
      flatten(member, path === "" ? key : `${path}.${key}`, lines, local);
    }
    return;
  }
  const shown = COUNTERS.test(path) && typeof value === "number"
    ? "<n>"
    : DER.test(path)
    ? "<der>"
    : ALLOCATED.test(path)
    ? "<address>"
    : normalise(JSON.stringify(value), local);
  lines.push(`${path || "."} = ${shown}`);
}

/** Sorts by name to make the two clusters' lists comparable; Docker orders them by random ids. */
function byName(a: unknown, b: unknown): number {
  const [x, y] = [nameOf(a), nameOf(b)];
  return x < y ? -1 : x > y ? 1 : 0;
}

function nameOf(value: unknown): string {
  const object = (value ?? {}) as {
    Name?: string;
    Spec?: { Name?: string };
    Slot?: number;
    DesiredState?: string;
    Description?: { Hostname?: string };
  };
  const slot = String(object.Slot ?? 0).padStart(6, "0");
  return object.Name ?? object.Spec?.Name ?? object.Description?.Hostname ??
    `${slot} ${object.DesiredState}`;
}
