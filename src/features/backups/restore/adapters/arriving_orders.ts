/** Joins the pieces of an "order": a project's files, which are too large for one call to a node. */
import { FleetError } from "@/src/base/errors.ts";
import { maybeJson } from "@/src/base/parse_json.ts";
import { decode } from "@/src/model/json.ts";
import { MAX_RECORD_CHARS } from "../../records/model/stack_backup.ts";
import { ProjectOrder } from "../../records/model/project_folder.ts";

/** The orders that can arrive at one time. */
const MAX_ORDERS = 8;

/** A piece of an order as JSON. */
export interface Piece {
  readonly stack: string;
  readonly offset: number;
  readonly text: string;
  readonly isLast: boolean;
}

export class ArrivingOrders {
  /** The text that has arrived so far, by stack. */
  readonly #arriving = new Map<string, string>();

  /** Returns the order with its last piece. @throws FleetError invalid */
  add({ stack, offset, text, isLast }: Piece): ProjectOrder | undefined {
    const before = offset === 0 ? "" : this.#arriving.get(stack);
    this.#arriving.delete(stack);
    // Each piece must begin where the text before it ends.
    if (before?.length !== offset || offset > MAX_RECORD_CHARS) {
      throw new FleetError("invalid", `the files of ${stack} did not arrive whole: restore again`);
    }
    if (isLast) return decode(ProjectOrder, maybeJson(before + text), "project");
    // This bounds the memory of abandoned orders. A dropped order fails at its next piece.
    if (this.#arriving.size === MAX_ORDERS) this.#arriving.clear();
    this.#arriving.set(stack, before + text);
    return undefined;
  }
}
