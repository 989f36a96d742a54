/** The replicated state machine of the simulation: a map from keys to strings. */

export type Operation =
  | { readonly kind: "read"; readonly key: string }
  | { readonly kind: "write"; readonly key: string; readonly value: string }
  | { readonly kind: "append"; readonly key: string; readonly value: string }
  | {
    readonly kind: "cas";
    readonly key: string;
    readonly from: string;
    readonly value: string;
  }
  /** Empties the key. Returns whether the key had a value. */
  | { readonly kind: "delete"; readonly key: string };

/** The value that was read. For other operations, whether the operation took effect. */
export type Output = string | boolean;

/**
 * Applies `op` to `state`, the value of one key. Returns the new value and the result of `op`. A
 * key that was never written has the value "".
 */
export function perform(state: string, op: Operation): { state: string; output: Output } {
  switch (op.kind) {
    case "read":
      return { state, output: state };
    case "write":
      return { state: op.value, output: true };
    case "append":
      return { state: state + op.value, output: true };
    case "cas":
      return state === op.from ? { state: op.value, output: true } : { state, output: false };
    case "delete":
      return { state: "", output: state !== "" };
  }
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/**
 * Encodes an operation as the data of a log entry. Each attempt has its own `id`, so that equal
 * operations have different entries.
 */
export function encodeCommand(id: number, op: Operation): Uint8Array {
  return encoder.encode(JSON.stringify([id, op]));
}

export function decodeCommand(data: Uint8Array): [id: number, op: Operation] {
  return JSON.parse(decoder.decode(data));
}

export class Machine {
  #values = new Map<string, string>();

  apply(data: Uint8Array): Output {
    const [, op] = decodeCommand(data);
    const result = perform(this.#values.get(op.key) ?? "", op);
    this.#values.set(op.key, result.state);
    return result.output;
  }

  read(key: string): string {
    return this.#values.get(key) ?? "";
  }

  /** Encodes the keys in sorted order, so that equal states have equal bytes. */
  encode(): Uint8Array {
    return encoder.encode(JSON.stringify([...this.#values].sort(([a], [b]) => a < b ? -1 : 1)));
  }

  static decode(data: Uint8Array): Machine {
    const machine = new Machine();
    if (data.length > 0) machine.#values = new Map(JSON.parse(decoder.decode(data)));
    return machine;
  }
}
