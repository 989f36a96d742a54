/** Finds the lines of compose files that give services their images. */
import { isAlias, isScalar, LineCounter, type Pair, type Scalar, visit } from "yaml";
import { mergedPairs } from "../yaml/merged_pairs.ts";
import { aliasTargets, parseText, RESET } from "../yaml/yaml_source.ts";

export interface ImageLine {
  readonly service: string;
  /** The line of `image:`, from 1. Services that share it by an anchor have the same one. */
  readonly line: number;
  /** The image as it is written, with its variables. */
  readonly value: string;
}

/** The image lines of each text. A text that is not a valid compose file has none. */
export function imageLines(texts: readonly string[]): Promise<ImageLine[][]> {
  return Promise.resolve(texts.map((text) => {
    try {
      return linesIn(text);
    } catch (error) {
      // The text is nested too deeply for the parser.
      if (error instanceof RangeError) return [];
      throw error;
    }
  }));
}

function linesIn(text: string): ImageLine[] {
  const counter = new LineCounter();
  const file = parseText(text, counter);
  if (file.errors.length > 0) return [];
  const targets = aliasTargets(file);
  const resolve = (node: unknown): unknown => isAlias(node) ? targets.get(node) : node;
  /** The key `image` before each value. An alias of such a value leads to that line. */
  const keys = new Map<unknown, Scalar>();
  visit(file, {
    Pair(_, { key, value }: Pair) {
      if (isScalar(key) && key.value === "image") keys.set(value, key);
    },
  });
  // `mergedPairs` gives a mapping's entries by key, with those from its merge keys (`<<`).
  const services = mergedPairs(file.contents, resolve).get("services")?.value;
  return [...mergedPairs(services, resolve)].flatMap(([service, { value: settings }]) => {
    const pair = mergedPairs(settings, resolve).get("image");
    const image = resolve(pair?.value);
    if (!pair || !isScalar(image) || !image.value || image.tag === RESET) return [];
    const { line } = counter.linePos((keys.get(image) ?? pair.key).range![0]);
    return [{ service, line, value: String(image.value).trim() }];
  });
}
