type Members = Readonly<Record<string, unknown>>;

/** Whether two JSON values are equal. The order of an object's fields does not matter. */
export function isSameJson(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (Array.isArray(a)) {
    return Array.isArray(b) && a.length === b.length && a.every((one, i) => isSameJson(one, b[i]));
  }
  return !Array.isArray(b) && haveSameMembers(a as Members, b as Members);
}

/** Uses `for…in`, which allocates nothing: the store compares fields of every changed task. */
function haveSameMembers(a: Members, b: Members): boolean {
  let unmatched = 0;
  for (const key in a) {
    if (!Object.hasOwn(b, key) || !isSameJson(a[key], b[key])) return false;
    unmatched--;
  }
  for (const _key in b) unmatched++;
  return unmatched === 0;
}
