import type { Store } from "./store.ts";
import type { StackRow } from "./stack_rows.ts";

export interface Found {
  readonly kind: string;
  readonly name: string;
  readonly page: string;
}

const MAX_FOUND = 12;

/**
 * Searches services, stacks, nodes, networks and secrets. An object matches if every word of `text`
 * occurs in its kind or its name. Names that begin with the first word are listed first.
 */
export function findAll(store: Store, stacks: readonly StackRow[], text: string): readonly Found[] {
  const words = text.toLowerCase().split(/\s+/).filter(Boolean);
  if (words.length === 0) return [];
  const list = (kind: string, path: string, rows: readonly { id: string; name: string }[]) =>
    rows.map(({ id, name }): Found => ({ kind, name, page: `#/${path}${id}` }));
  const on = (page: string) => ({ name }: { name: string }) => ({ id: page, name });
  const all = [
    ...list("service", "service/", store.list("service")),
    ...list("app", "stack/", stacks.map(({ name }) => ({ id: name, name }))),
    ...list("machine", "node/", store.list("node")),
    ...list("network", "", store.list("network").map(on("networks"))),
    ...list("secret", "", store.list("secret").map(on("files"))),
  ];
  const begins = ({ name }: Found) => Number(name.toLowerCase().startsWith(words[0]!));
  return all.filter(({ kind, name }) =>
    words.every((word) => `${kind} ${name}`.toLowerCase().includes(word))
  ).sort((a, b) => begins(b) - begins(a)).slice(0, MAX_FOUND);
}
