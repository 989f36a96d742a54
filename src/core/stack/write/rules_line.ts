/**
 * Finds, adds and removes the top-level entry `x-fleet-rules: compose`, which makes a file mean
 * what it means to Docker Compose rather than to Swarm. The text is edited in place, so that
 * comments and layout stay.
 */
import { isAlias, isMap, isNode, isScalar, type Pair } from "yaml";
import { RULES_KEY } from "../rules.ts";
import { parseText, withoutLoneReturns } from "../yaml/yaml_source.ts";

const isRules = ({ key }: Pair): boolean => isScalar(key) && key.value === RULES_KEY;
const startOf = ({ key }: Pair): number => isNode(key) ? key.range![0] : 0;
const endOf = ({ key, value }: Pair): number => [value, key].find(isNode)?.range?.[1] ?? 0;

/** Whether the file chooses its rules, whichever they are. */
export function namesRules(text: string): boolean {
  const root = text.includes(RULES_KEY) ? parseText(text).contents : undefined;
  return isMap(root) && root.items.some(isRules);
}

export function hasComposeRules(text: string): boolean {
  if (!text.includes(RULES_KEY)) return false;
  const file = parseText(text);
  if (!isMap(file.contents)) return false;
  const written: unknown = file.contents.items.find(isRules)?.value;
  const value = isAlias(written) ? written.resolve(file) : written;
  return isScalar(value) && value.value === "compose";
}

/** Adds or removes the entry. An added entry shifts no other line, so line numbers stay true. */
export function withComposeRules(text: string, isWanted: boolean): string {
  if (hasComposeRules(text) === isWanted) return text;
  const rest = withoutEntry(withoutLoneReturns(text));
  return isWanted ? withEntry(rest) : rest;
}

function withoutEntry(text: string): string {
  const root = text.includes(RULES_KEY) ? parseText(text).contents : undefined;
  if (!isMap(root)) return text;
  const index = root.items.findIndex(isRules);
  const pair = root.items[index];
  if (!pair) return text;
  const before = root.items[index - 1];
  const after = root.items[index + 1];
  const cut = (from: number, to: number): string => text.slice(0, from) + text.slice(to);
  if (root.flow) {
    // A comma goes with the entry.
    const comma = text.indexOf(",", endOf(pair));
    const separatorLength = text[comma + 1] === " " ? 2 : 1;
    if (after) return cut(startOf(pair), comma + separatorLength);
    return cut(before ? endOf(before) : startOf(pair), endOf(pair));
  }
  const lineEnd = text.indexOf("\n", endOf(pair) - 1);
  return cut(lineStart(text, startOf(pair)), lineEnd < 0 ? text.length : lineEnd + 1);
}

function withEntry(text: string): string {
  const { contents: root, directives } = parseText(text);
  const put = (at: number, entry: string): string => text.slice(0, at) + entry + text.slice(at);
  if (isMap(root) && root.flow) {
    // The quotes keep a JSON file valid.
    return put(root.range[0] + 1, `"${RULES_KEY}": "compose"${root.items.length > 0 ? ", " : ""}`);
  }
  const firstLine = isMap(root) ? text.slice(lineStart(text, root.range[0])) : "";
  const indent = " ".repeat(firstLine.length - firstLine.trimStart().length);
  const lineBreak = text.includes("\r\n") ? "\r\n" : "\n";
  // The entry goes last, but before the marker `...` that ends a document. A node's `range` has the
  // positions of its start, of its value's end, and of its end with any comments.
  const end = directives.docEnd && root ? lineStart(text, root.range[2]) : text.length;
  const gap = end === 0 || text[end - 1] === "\n" ? "" : lineBreak;
  return put(end, `${gap}${indent}${RULES_KEY}: compose${lineBreak}`);
}

/** The position at which the line with `offset` begins. */
function lineStart(text: string, offset: number): number {
  const lineFeed = text.slice(0, offset).lastIndexOf("\n");
  if (lineFeed >= 0) return lineFeed + 1;
  // The first line starts after a byte order mark.
  return text.startsWith("\uFEFF") ? 1 : 0;
}
