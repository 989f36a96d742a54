/**
 * Gives a service another image in the person's own compose files, or in the variable that the
 * image comes from. Only that value is replaced, so comments and layout stay.
 */
import { isAlias, isScalar, parseDocument, type Scalar } from "yaml";
import { imageVariable } from "../../../model/images/image_variable.ts";
import { mergedPairs } from "../yaml/merged_pairs.ts";

/** The new text of the file at `index`, or the new value of a variable. */
export type ImageEdit =
  | { readonly index: number; readonly text: string }
  | { readonly Variable: string; readonly Value: string };

/**
 * Returns the edit that gives `service` the image. Services that share the line or the variable get
 * the image too.
 * @param texts compose files; the first one that has the service's image is changed
 * @returns undefined if none has it, as with `extends`
 */
export function withImage(
  texts: readonly string[],
  service: string,
  image: string,
): ImageEdit | undefined {
  for (const [index, text] of texts.entries()) {
    const file = parseDocument(text, { schema: "failsafe", uniqueKeys: false });
    const resolve = (node: unknown) => isAlias(node) ? node.resolve(file) : node;
    const child = (map: unknown, key: string) => resolve(mergedPairs(map, resolve).get(key)?.value);
    const node = child(child(child(file.contents, "services"), service), "image");
    if (!isScalar(node) || !node.range || !node.value) continue;
    return imageVariable(String(node.value), image) ?? { index, text: replaced(text, node, image) };
  }
  return undefined;
}

/** Replaces the text of one scalar, and keeps its quotes. */
function replaced(text: string, { range }: Scalar, value: string): string {
  const [start, end] = range!;
  const old = text.slice(start, end);
  const quote = /^["']?/.exec(old)![0];
  // A block scalar ends with its line break.
  const space = old.slice(old.trimEnd().length);
  return text.slice(0, start) + quote + value + quote + space + text.slice(end);
}
