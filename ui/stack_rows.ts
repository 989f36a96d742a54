import type { ServiceRow } from "../src/api/ui/rows.ts";
import {
  AUTHOR_LABEL,
  RESULT_LABEL,
  stackVersionOf,
  WARNINGS_LABEL,
} from "../src/model/stack_version.ts";
import type { Store } from "./store.ts";

const STACK_LABEL = "com.docker.stack.namespace";

/** A compose file that is stored in the cluster. */
export interface KeptFile {
  readonly version: number;
  readonly author: string;
  /** Milliseconds since 1970. */
  readonly time: number;
  /** Empty if the version has no record. */
  readonly result: string;
  readonly warnings: number;
}

export interface StackRow {
  readonly name: string;
  readonly services: readonly ServiceRow[];
  /**
   * Newest first; empty if the stack was deployed by a client that stores no files, such as
   * Docker's.
   */
  readonly files: readonly KeptFile[];
}

/** The newest version whose deployment was not aborted. */
export const currentFile = (stack: StackRow | undefined): KeptFile | undefined =>
  stack?.files.find(({ result }) => result !== "aborted");

/** All stacks, sorted by name. */
export function stackRows(store: Store): readonly StackRow[] {
  const stacks = new Map<string, { services: ServiceRow[]; files: KeptFile[] }>();
  const stack = (name: string) => {
    const known = stacks.get(name);
    if (known) return known;
    const made = { services: [], files: [] };
    stacks.set(name, made);
    return made;
  };
  for (const service of store.list("service")) {
    if (service.stack !== "") stack(service.stack).services.push(service);
  }
  for (const { labels, created } of store.list("config")) {
    const version = stackVersionOf(labels);
    const name = labels[STACK_LABEL];
    if (version === undefined || !name) continue;
    stack(name).files.push({
      version,
      author: labels[AUTHOR_LABEL] ?? "",
      time: created,
      result: labels[RESULT_LABEL] ?? "",
      warnings: Number(labels[WARNINGS_LABEL]) || 0,
    });
  }
  return [...stacks].map(([name, { services, files }]) => ({
    name,
    services,
    files: files.sort((a, b) => b.version - a.version),
  })).sort((a, b) => a.name < b.name ? -1 : 1);
}
