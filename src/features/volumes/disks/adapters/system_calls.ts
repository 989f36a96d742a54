/** What the two bindings of libc share: error numbers that can be trusted, and a folder's names. */
import type { Buffer } from "node:buffer";

/** Each further try needs another disturbance at the same instant, so the last never comes. */
const MAX_TRIES = 5;
/** Offsets in `struct linux_dirent64`. */
const DIRENT = { length: 16, name: 19 } as const;

/** glibc has `getdents64` only since 2.30, so it is called by its number. */
export const SYS_GETDENTS64 = Deno.build.arch === "aarch64" ? 61n : 217n;

type Call = (...args: never[]) => number | bigint;

/** A view of this thread's `errno`. */
export const errnoAt = (location: Deno.PointerValue): Int32Array =>
  new Int32Array(Deno.UnsafePointerView.getArrayBuffer(location!, 4));

/**
 * Makes each call return its negative error number when it fails, as the kernel does.
 *
 * The runtime can overwrite `errno` before JavaScript reads it, as when its garbage collector waits
 * for a lock. A failed call has no effect, so it is repeated until two tries name the same error.
 */
export function withErrorNumbers<Calls extends Record<string, Call>>(
  calls: Calls,
  errno: Int32Array,
): Calls {
  const confirming = (call: Call): Call => (...args) => {
    let code: number | undefined;
    for (let tries = 1;; tries++) {
      const result = call(...args);
      if (result >= 0) return result;
      const codeBefore = code;
      code = errno[0]!;
      if (code === codeBefore || tries === MAX_TRIES) {
        return typeof result === "bigint" ? BigInt(-code) : -code;
      }
    }
  };
  const entries = Object.entries(calls).map(([name, call]) => [name, confirming(call)]);
  return Object.fromEntries(entries);
}

/** The names in an answer of `getdents64`, without `.` and `..`. */
export function namesOfEntries(entries: Buffer): string[] {
  const names: string[] = [];
  for (let at = 0; at < entries.length; at += entries.readUInt16LE(at + DIRENT.length)) {
    const start = at + DIRENT.name;
    names.push(entries.toString("latin1", start, entries.indexOf(0, start)));
  }
  return names.filter((name) => name !== "." && name !== "..");
}
