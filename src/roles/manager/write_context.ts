import { newId } from "../../base/ids.ts";
import type { Random } from "../../base/random.ts";
import type { ControlContext } from "../../core/control/context.ts";
import type { RootTools } from "../../core/pki/roots.ts";
import type { Transaction } from "../../core/store/transaction.ts";

/** The parts of a context that only some requests have. */
export type ContextExtras = Pick<ControlContext, "trace" | "prepared">;

/**
 * The context of one writer on the leader. It is a class because of its getter: an object literal
 * with a getter takes longer to make than a whole small transaction.
 */
export class WriteContext implements ControlContext {
  readonly tx: Transaction;
  readonly nowMs: number;
  readonly roots: RootTools;
  readonly newId: () => string;
  readonly randomBytes: (n: number) => Uint8Array;
  readonly #group: { members(): ControlContext["managers"] };

  constructor(
    tx: Transaction,
    { random, trust }: { readonly random: Random; readonly trust: RootTools },
    group: { members(): ControlContext["managers"] },
    extras?: ContextExtras,
  ) {
    this.tx = tx;
    this.nowMs = tx.nowMs;
    this.roots = trust;
    this.newId = () => newId(random);
    this.randomBytes = (n) => random.bytes(n);
    this.#group = group;
    if (extras) Object.assign(this, extras);
  }

  /** Built on demand, because few transactions need the list. */
  get managers(): ControlContext["managers"] {
    return this.#group.members();
  }
}
