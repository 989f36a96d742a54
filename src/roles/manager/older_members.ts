/**
 * Keeps the log from a manager that was off during an upgrade. At the first newer entry, its whole
 * node would go out of service, and lose its session and its lease. Without the log it goes on like
 * a worker, until `fleet upgrade --all` reaches it.
 */
import { isShutOut, neededFormat } from "../../model/upgrade/format.ts";
import { clusterOf, type View } from "../../model/view.ts";

export class OlderMembers {
  readonly #view: View;
  /** The format in each member's last hello. */
  readonly #formats = new Map<string, number>();

  constructor(view: View) {
    this.#view = view;
  }

  noteHello(nodeId: string, format: number | undefined): void {
    if (format !== undefined) this.#formats.set(nodeId, format);
  }

  /**
   * Whether no message of raft may go to this member or come from it. Its hello counts more than
   * its stored description, which only a majority can change.
   */
  isShutOut(nodeId: string): boolean {
    const format = this.#formats.get(nodeId);
    if (format !== undefined) return format < neededFormat(clusterOf(this.#view));
    const node = this.#view.get("node", nodeId);
    return node !== undefined && isShutOut(this.#view, node);
  }
}
