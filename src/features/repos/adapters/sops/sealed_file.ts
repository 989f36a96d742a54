import { FleetError } from "@/src/base/errors.ts";

/** Replaces the characters of the file from `from` up to `to` with `text`. */
export interface Edit {
  readonly from: number;
  readonly to: number;
  readonly text: string;
}

/** One value of a file, encrypted or not. */
export interface Leaf extends Omit<Edit, "text"> {
  /** The keys above the value, each followed by a colon. sops authenticates them with the value. */
  readonly path: string;
  /** The encrypted value, or a plain value in the notation that the MAC covers. */
  readonly text: string;
}

/** A file that sops wrote, in any of its formats. */
export interface SealedFile {
  /** The file's data key, encrypted once for each age recipient. */
  readonly keys: readonly string[];
  /** The other metadata of sops, such as `mac`. */
  readonly metadata: ReadonlyMap<string, string>;
  /** All values in the file's order. Comments are not values. */
  readonly leaves: readonly Leaf[];
  /** The edits that remove metadata and encrypted comments. */
  readonly cuts: readonly Edit[];
  /** Writes a decrypted value in the file's format. `type` is str, int, float, bool … */
  written(value: string, type: string): string;
}

export const ENCRYPTED = "ENC[AES256_GCM,";
export const RESTORE = "restore the file, and change it only with sops";

/** The error for a part of a file that sops did not write. It names the line, never its content. */
export function damagedAt(text: string, offset: number): FleetError {
  const line = text.slice(0, offset).split("\n").length;
  return new FleetError("invalid", `line ${line} is not as sops wrote it: ${RESTORE}`);
}

export function edited(text: string, edits: readonly Edit[]): string {
  let [out, end] = ["", 0];
  for (const { from, to, text: part } of edits.toSorted((one, other) => one.from - other.from)) {
    out += text.slice(end, from) + part;
    end = to;
  }
  return out + text.slice(end);
}
