import type { Backend } from "../../../api/backend.ts";
import { FleetError } from "../../../base/errors.ts";
import type { Deployment } from "../model/stack.ts";

/** A client asks again after this time, so that it notices a lost connection. */
const MAX_WAIT_MS = 10_000;

/**
 * Returns a deployment's record as soon as its index is above `after`.
 * @throws FleetError not-found
 */
export async function nextRecord(
  backend: Backend,
  id: string,
  after: number | undefined,
  signal: AbortSignal,
): Promise<Deployment> {
  const { promise: changed, resolve } = Promise.withResolvers<unknown>();
  const timer = setTimeout(resolve, MAX_WAIT_MS);
  const unwatch = backend.watch((changes) => {
    if (changes.some(({ table, object }) => table === "deployment" && object.ID === id)) resolve(0);
  });
  signal.addEventListener("abort", resolve);
  const read = async () => {
    const { value } = await backend.read((view) => view.get("deployment", id), signal);
    if (value) return value;
    throw new FleetError("not-found", `the deployment ${id} is not kept: see fleet stack history`);
  };
  try {
    const now = await read();
    if (after === undefined || now.Version.Index > after) return now;
    await changed;
    return await read();
  } finally {
    clearTimeout(timer);
    unwatch();
    signal.removeEventListener("abort", resolve);
  }
}
