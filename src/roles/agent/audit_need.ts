/** Notices changes to the machine's network state; `src/adapters/network` implements it. */
export interface ChangeWatch {
  /** Whether anything may have changed since the watch began, or since the last call. */
  hasChanged(): boolean;
  close(): void;
}

/**
 * After new assignments or a problem, this many audits run without skipping. Two jobs need several
 * audits to finish: probing new peers (`offload_probe.ts`), and deleting the conntrack entries of
 * removed tasks (`flow_sweeper.ts`).
 */
export const AUDITS_AFTER_WORK = 13;
/**
 * At most this many audits in a row are skipped, because the kernel does not report every change.
 * For example, it does not report that a program has started to listen on a published port.
 */
const MAX_SKIPPED_AUDITS = 5;

/**
 * Decides whether to run or skip an audit (a periodic check of the kernel's state). An audit starts
 * about ten programs, and that takes far more processor time than everything else on an idle node.
 * So a node without recent work skips audits while the kernel reports no change.
 */
export class AuditNeed {
  readonly #startWatch: () => ChangeWatch | undefined;
  #watch: ChangeWatch | undefined;
  #sinceWork = 0;
  #skipped = 0;

  /** @param startWatch returns undefined if this machine cannot report changes */
  constructor(startWatch: () => ChangeWatch | undefined) {
    this.#startWatch = startWatch;
  }

  /** Call this once for each audit that is due. */
  isNeeded(): boolean {
    if (this.#sinceWork < AUDITS_AFTER_WORK) {
      this.#sinceWork++;
      return true;
    }
    // The audit after the start of the watch finds the changes that were made before it.
    const isQuiet = this.#watch !== undefined && !this.#watch.hasChanged();
    this.#watch ??= this.#startWatch();
    this.#skipped = isQuiet && this.#skipped < MAX_SKIPPED_AUDITS ? this.#skipped + 1 : 0;
    return this.#skipped === 0;
  }

  /** Call this before the agent changes the networks, when a problem remains, and at the end. */
  reset(): void {
    this.#sinceWork = 0;
    this.#watch?.close();
    this.#watch = undefined;
  }
}
