import { kindOf } from "../../base/errors.ts";

/**
 * Calls `act` on `items` in order, in batches of at most `max`. If `act` rejects a batch as
 * `invalid`, the batch may be too large for one log entry, so it is halved and retried. If a single
 * item is still `invalid`, that error is thrown. Errors of any other kind are thrown at once.
 */
export async function inParts<T>(
  items: readonly T[],
  max: number,
  act: (part: readonly T[]) => Promise<unknown>,
): Promise<void> {
  for (let i = 0; i < items.length; i += max) await inHalves(items.slice(i, i + max), act);
}

async function inHalves<T>(
  part: readonly T[],
  act: (part: readonly T[]) => Promise<unknown>,
): Promise<void> {
  try {
    await act(part);
  } catch (error) {
    if (kindOf(error) !== "invalid" || part.length === 1) throw error;
    const half = Math.ceil(part.length / 2);
    await inHalves(part.slice(0, half), act);
    await inHalves(part.slice(half), act);
  }
}
