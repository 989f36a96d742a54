/** Turns a failed call of the C library into the error of a patch. */
import { FleetError, withCause } from "@/src/base/errors.ts";
import { type BytePath, textPath } from "../../../disks/adapters/byte_paths.ts";
import { ERRNO, errorText } from "../../../disks/adapters/libc.ts";

/**
 * Whether a call has succeeded. A negative `result` is a failure, and throws unless its
 * error number is in `allowed`.
 * @throws FleetError unavailable, which names `path`
 */
export function check(result: number, path: BytePath, allowed: readonly number[] = []): boolean {
  if (result >= 0) return true;
  const code = -result;
  if (allowed.includes(code)) return false;
  const reason = errorText(code);
  const lacksRoom = code === ERRNO.ENOSPC || code === ERRNO.EDQUOT;
  throw new FleetError("unavailable", withCause(`${textPath(path)} cannot be copied`, reason), {
    facts: { lacksRoom },
  });
}
