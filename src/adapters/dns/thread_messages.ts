/** The messages between the agent (`name_thread.ts`) and the name server (`thread_main.ts`). */
import type { NameTable } from "../../core/network/names/names.ts";
import type { Counts } from "./stats.ts";

export interface ListenFailure {
  readonly address: string;
  readonly reason: string;
}

export type ToThread =
  | { readonly kind: "start"; readonly counts: Counts }
  | { readonly kind: "table"; readonly table: NameTable }
  | {
    readonly kind: "listen";
    readonly addresses: readonly string[];
    readonly asksHostsInside: boolean;
  };

export type FromThread =
  | { readonly kind: "table taken" }
  | { readonly kind: "listens"; readonly failures: readonly ListenFailure[] };
