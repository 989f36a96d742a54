/** The formats of sops with nested values: YAML and JSON. */
import {
  isMap,
  isScalar,
  isSeq,
  type Node,
  parseAllDocuments,
  Scalar,
  type YAMLMap,
  type YAMLSeq,
} from "yaml";
import { damagedAt, type Edit, ENCRYPTED, type Leaf, type SealedFile } from "./sealed_file.ts";

/** Floats without digits: their notation in the MAC and in YAML. */
const SPECIAL_FLOATS = [["+Inf", ".inf"], ["-Inf", "-.inf"], ["NaN", ".nan"]] as const;

/** Reads all documents of a file. One MAC covers them together. @throws FleetError invalid */
export function sealedTree(text: string): SealedFile {
  const [leaves, cuts] = [[] as Leaf[], [] as Edit[]];
  const walk = (node: unknown, path: string): void => {
    if (isMap(node)) {
      for (const { key, value } of node.items) {
        if (!isScalar(key)) throw damagedAt(text, startOf(node));
        if (path !== "" || key.source !== "sops") walk(value, `${path}${key.source}:`);
      }
    } else if (isSeq(node)) {
      for (const cut of commentCuts(node, text)) cuts.push(cut);
      for (const item of node.items) if (!isComment(item)) walk(item, path);
    } else if (isScalar(node)) {
      leaves.push({ path, text: macText(node), from: startOf(node), to: endOf(node) });
    } else if (node !== null) {
      // sops writes aliases out. An added alias would copy a value without changing the MAC.
      throw damagedAt(text, startOf(node));
    }
  };
  let first: YAMLMap | undefined;
  // The parser's search for repeated keys takes quadratic time.
  const options = { schema: "failsafe", uniqueKeys: false, prettyErrors: false };
  for (const { contents: root, errors: [error], range } of parseAllDocuments(text, options)) {
    if (error || !isMap(root)) throw damagedAt(text, error?.pos[0] ?? range[0]);
    const sops: unknown = root.get("sops");
    const count = root.items.filter(({ key }) => isMetadataKey(key)).length;
    if (!isMap(sops) || count > 1) throw damagedAt(text, range[0]);
    first ??= sops;
    cuts.push(metadataCut(root));
    walk(root, "");
  }
  const age = first?.get("age");
  return {
    keys: isSeq(age) ? age.items.flatMap((one) => isMap(one) ? String(one.get("enc")) : []) : [],
    metadata: new Map(first?.items.map(({ key, value }) => [sourceOf(key), sourceOf(value)])),
    leaves,
    cuts,
    written,
  };
}

const startOf = (node: unknown) => (node as Node).range![0];
const endOf = (node: unknown) => (node as Node).range![1];
const sourceOf = (node: unknown) => isScalar(node) ? node.source ?? "" : "";
const isMetadataKey = (key: unknown) => sourceOf(key) === "sops";

/** sops turns a comment in a list into an item. */
const isComment = (item: unknown) =>
  sourceOf(item).startsWith(ENCRYPTED) && sourceOf(item).endsWith(",type:comment]");

function commentCuts({ items, flow }: YAMLSeq, text: string): Edit[] {
  const comments = items.filter(isComment);
  return comments.map((item, i) => {
    const from = startOf(item) - "- ".length;
    if (flow || !text.startsWith("- ", from)) throw damagedAt(text, from);
    return {
      from,
      to: endOf(item),
      text: i === 0 && comments.length === items.length ? " []" : "",
    };
  });
}

/** Removes the metadata, including the comma that separates it from the other entries. */
function metadataCut({ items, flow }: YAMLMap): Edit {
  const at = items.findIndex(({ key }) => isMetadataKey(key));
  const [before, { key, value }, next] = [items[at - 1], items[at]!, items[at + 1]];
  if (next) return { from: startOf(key), to: startOf(next.key), text: "" };
  const from = flow && before ? endOf(before.value ?? before.key) : startOf(key);
  return { from, to: endOf(value), text: "" };
}

/** A value as the MAC covers it. sops writes each kind of plain value in one notation. */
function macText(node: Scalar): string {
  const text = sourceOf(node);
  if (node.type !== Scalar.PLAIN) return text;
  if (text === "null") return "";
  if (text === "true") return "True";
  if (text === "false") return "False";
  return SPECIAL_FLOATS.find(([, yaml]) => yaml === text)?.[0] ?? withoutExponent(text);
}

function withoutExponent(text: string): string {
  const [, sign, first, rest = "", power] = /^(-?)(\d)(?:\.(\d+))?e([-+]\d{1,3})$/.exec(text) ?? [];
  if (power === undefined) return text;
  const [digits, point] = [first + rest, Number(power) + 1];
  if (point <= 0) return `${sign}0.${"0".repeat(-point)}${digits}`;
  if (point >= digits.length) return sign + digits.padEnd(point, "0");
  return `${sign}${digits.slice(0, point)}.${digits.slice(point)}`;
}

function written(value: string, type: string): string {
  if (type === "str" || type === "bytes") return JSON.stringify(value);
  if (type === "bool") return value.toLowerCase();
  return SPECIAL_FLOATS.find(([mac]) => mac === value)?.[1] ?? value;
}
