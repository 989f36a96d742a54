/** Follows a safe update, for the command line and for Git. */
import { FleetError } from "../../../base/errors.ts";
import type { UpdateResult, UpdateStatus } from "../../updates/model/update.ts";
import { MAX_FAILURES, mayPass } from "./deployments.ts";
import type { Following } from "./deployments.ts";

const LOOK_MS = 500;

/**
 * Returns the result. Each step of the job has a time limit of its own.
 * @throws the signal's reason; FleetError not-found
 */
export async function followUpdate(
  stack: string,
  id: string,
  { client, env, signal, show }: Following<NonNullable<UpdateStatus["Job"]>>,
): Promise<UpdateResult> {
  for (let failures = 0;; await env.sleep(LOOK_MS, signal)) {
    signal.throwIfAborted();
    const all = await client.get<UpdateStatus[]>("/fleet/updates", { signal }).catch((error) => {
      if (!mayPass(error) || ++failures > MAX_FAILURES) throw error;
    });
    if (!all) continue;
    const { Job, Last } = all.find(({ Stack }) => Stack === stack) ?? {};
    if (Last?.ID === id) return Last;
    if (Job?.ID === id) {
      failures = 0;
      show?.(Job);
    } else if (++failures > MAX_FAILURES) {
      // Until then, this manager may only lag behind.
      throw new FleetError(
        "not-found",
        `the end of this update is not known: see fleet history ${stack}`,
      );
    }
  }
}
