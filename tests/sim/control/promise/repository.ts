/** The backups of whole stacks in the repository. `data/answers.ts` keeps their data. */
import { timeText } from "@/src/model/meta.ts";
import type { StackBackup } from "@/src/features/backups/records/model/stack_backup.ts";

export class Repository {
  /** The newest backup comes first. */
  readonly #backups: { readonly backup: StackBackup; readonly record: string }[] = [];

  /** Returns the id of the new backup. */
  add(Stack: string, record: string, nowMs: number): string {
    const ID = `b${String(this.#backups.length).padStart(7, "0")}`;
    const backup = { ID, Stack, Time: timeText(nowMs), Names: [], Nodes: [] };
    this.#backups.unshift({ backup, record });
    return ID;
  }

  list(): StackBackup[] {
    return this.#backups.map(({ backup }) => backup);
  }

  recordOf(id: string): string {
    return this.#backups.find(({ backup }) => backup.ID === id)!.record;
  }
}
