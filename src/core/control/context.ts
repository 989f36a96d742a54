import type { PreparedRoot } from "../pki/root_change.ts";
import type { RootTools } from "../pki/roots.ts";
import type { Transaction } from "../store/transaction.ts";

/** The caller of a method (`actor`), and the manager node that received the call (`via`). */
export interface Asker {
  readonly actor: string;
  readonly via: string;
}

/** What a control method needs besides its arguments. */
export interface ControlContext {
  readonly tx: Transaction;
  readonly nowMs: number;
  newId(): string;
  /** `n` fresh random bytes, suitable for secrets. */
  randomBytes(n: number): Uint8Array;
  readonly roots: RootTools;
  /** The W3C trace context of the request; absent when tracing is off. */
  readonly trace?: string;
  /**
   * The new root CA certificate, cross-signed by an external CA before the transaction began. Set
   * only for requests that need such a certificate.
   */
  readonly prepared?: PreparedRoot;
  /** The members of the raft group as the leader sees them. */
  readonly managers: readonly { readonly nodeId: string; readonly reachable: boolean }[];
}
