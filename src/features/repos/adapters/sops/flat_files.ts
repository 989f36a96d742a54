/** The formats of sops with one value for each name: env files and INI files. */
import { damagedAt, type Edit, ENCRYPTED, type Leaf, type SealedFile } from "./sealed_file.ts";

const METADATA = "sops_";

/** @throws FleetError invalid */
export function sealedVariables(text: string): SealedFile {
  const [metadata, leaves, cuts] = [new Map<string, string>(), [] as Leaf[], [] as Edit[]];
  for (const { 0: line, index: from } of text.matchAll(/[^\n]+/g)) {
    const to = from + line.length;
    if (line.startsWith(METADATA) || line.startsWith(`#${ENCRYPTED}`)) {
      cuts.push({ from, to: to + 1, text: "" });
    }
    if (line.startsWith("#")) continue;
    const at = line.indexOf("=");
    if (at < 0) throw damagedAt(text, from);
    const [name, value] = [line.slice(0, at), withLineEnds(line.slice(at + 1))];
    if (name.startsWith(METADATA)) metadata.set(name.slice(METADATA.length), value);
    else leaves.push({ path: `${name}:`, text: value, from: from + at + 1, to });
  }
  const written = (value: string) => value.replaceAll("\n", "\\n");
  return { keys: ageKeys(metadata), metadata, leaves, cuts, written };
}

/** Matches a comment, a section's head, an entry or an empty line. An entry can span lines. */
const INI_PART =
  /(?:(?<comment>[;#].*)|\[(?<head>.*)\]|(?<name>`[^`\n]*` *|[^=\n]+)= ?(?<value>"""[^]*?"""|.*)|)(?:\n|$)/dy;

/** @throws FleetError invalid */
export function sealedIni(text: string): SealedFile {
  const [metadata, leaves, cuts] = [new Map<string, string>(), [] as Leaf[], [] as Edit[]];
  let section = "DEFAULT";
  for (let at = 0; at < text.length; at = INI_PART.lastIndex) {
    INI_PART.lastIndex = at;
    const part = INI_PART.exec(text);
    if (!part) throw damagedAt(text, at);
    const { comment, head, name, value = "" } = part.groups!;
    section = head ?? section;
    if (section === "sops" || comment?.includes(ENCRYPTED)) {
      cuts.push({ from: at, to: INI_PART.lastIndex, text: "" });
    }
    if (name === undefined) continue;
    const [from, to] = part.indices!.groups!["value"]!;
    if (section === "sops") metadata.set(unquoted(name), withLineEnds(unquoted(value)));
    else leaves.push({ path: `${section}:${unquoted(name)}:`, text: unquoted(value), from, to });
  }
  return { keys: ageKeys(metadata), metadata, leaves, cuts, written: quoted };
}

function unquoted(written: string): string {
  const text = written.trim();
  const [, ...inner] = /^(?:"""(.*)"""|`(.*)`|"([^"]*)")$/s.exec(text) ?? [];
  return inner.find((one) => one !== undefined) ?? text;
}

function quoted(value: string): string {
  if (/[\n`]/.test(value)) return `"""${value}"""`;
  if (/[#;]/.test(value)) return `\`${value}\``;
  return value === value.trim() ? value : `"${value}"`;
}

const withLineEnds = (value: string) => value.replaceAll("\\n", "\n");

const ageKeys = (metadata: ReadonlyMap<string, string>) =>
  [...metadata].flatMap(([name, value]) => /^age__list_\d+__map_enc$/.test(name) ? value : []);
