import { messageOf } from "../../base/errors.ts";
import { type AssignmentSet, isKept } from "../../core/task/resume.ts";
import type { Assignment, Assignments } from "../../model/calls/session.ts";
import type { Runtime } from "../runtime.ts";

/** `src/adapters/host/assignment_files.ts` implements it. */
export interface AssignmentStorage {
  read(): readonly Assignment[] | undefined;
  /** A failed write leaves nothing to read. */
  write(items: readonly Assignment[]): Promise<void>;
}

/** Changes gather for this long, because each write holds the whole set. */
const GATHER_MS = 1_000;
const RETRY_MS = 30_000;

interface Parts extends Runtime {
  readonly storage: AssignmentStorage;
}

/** Keeps the node's assignments for the next agent process. Tasks have a store of their own. */
export class LastAssignments {
  readonly #parts: Parts;
  readonly #items = new Map<string, Assignment>();
  #cancel: (() => void) | undefined;
  #writing: Promise<void> = Promise.resolve();
  #isChanged = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** The newest assignments of the kinds that are kept. */
  get items(): AssignmentSet {
    return this.#items;
  }

  /** The assignments of the previous agent process, if it has left any. */
  load(): AssignmentSet | undefined {
    try {
      const items = this.#parts.storage.read();
      for (const item of items ?? []) this.#items.set(`${item.kind}/${item.id}`, item);
      return items && new Map(this.#items);
    } catch (error) {
      this.#parts.logger.log("warn", `the last assignments cannot be read: ${messageOf(error)}`);
      return undefined;
    }
  }

  apply({ kind, update, remove }: Assignments): void {
    if (kind === "complete") this.#items.clear();
    else if (!update.some(isKept) && !remove.some(isKept)) return;
    for (const item of update.filter(isKept)) this.#items.set(`${item.kind}/${item.id}`, item);
    for (const item of remove) this.#items.delete(`${item.kind}/${item.id}`);
    this.#writeIn(GATHER_MS);
    // A withdrawn anchor protects data, and a limit closes a stored task's ports, so neither waits.
    const isUrgent = remove.some((item) => item.kind === "anchor") ||
      update.some((item) => item.kind === "limits");
    if (kind === "complete" || isUrgent) void this.#flush();
  }

  async close(): Promise<void> {
    await this.#flush();
    this.#cancel?.();
  }

  #writeIn(ms: number): void {
    this.#isChanged = true;
    this.#cancel ??= this.#parts.clock.after(ms, () => void this.#flush());
  }

  #flush(): Promise<void> {
    const { storage, logger } = this.#parts;
    this.#cancel?.();
    this.#cancel = undefined;
    return this.#writing = this.#writing.then(async () => {
      if (!this.#isChanged) return;
      this.#isChanged = false;
      await storage.write([...this.#items.values()]);
    }).catch((error: unknown) => {
      logger.faults?.note("state-unstored", error);
      this.#writeIn(RETRY_MS);
    });
  }
}
