/** Orders texts by UTF-16 code units, so the order does not depend on a node's locale. */
export function compareText(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
