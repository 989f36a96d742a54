/**
 * Looks up the keys of a mapping in the YAML syntax tree, and follows merge keys (`<<: *defaults`).
 * Code that edits or points at a file's text needs this, because parsed values have lost their
 * nodes.
 */
import { isMap, isScalar, isSeq, type Pair, type Scalar } from "yaml";

/** The most mappings that are merged into one. */
const MAX_MAPS = 100;

/**
 * The entries of a YAML mapping by key, as they are written in the text, with those of its merge
 * keys. Its own entries win, and then those of earlier mappings.
 * @param resolve returns the node that an alias stands for, and any other node as it is
 */
export function mergedPairs(
  start: unknown,
  resolve: (node: unknown) => unknown,
): Map<string, Pair<Scalar>> {
  const pairs = new Map<string, Pair<Scalar>>();
  let pending = [start];
  for (let visited = 0; pending.length > 0 && visited < MAX_MAPS; visited++) {
    const map = resolve(pending.shift());
    if (isSeq(map)) pending = [...map.items, ...pending];
    if (!isMap(map)) continue;
    for (const pair of map.items) {
      if (!isScalar(pair.key)) continue;
      const key = String(pair.key.value);
      if (key === "<<") pending.unshift(pair.value);
      else if (!pairs.has(key)) pairs.set(key, pair as Pair<Scalar>);
    }
  }
  return pairs;
}
