/**
 * Freezes and thaws a cgroup. A `file` is the cgroup's `cgroup.freeze` or, with cgroup v1, its
 * `freezer.state`. A cgroup that is gone has no processes, so it counts as frozen.
 */
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

const POLL_MS = 1;
/** With cgroup v1, a freeze can stall until it is withdrawn and requested again. */
const POLLS_PER_REQUEST = 100;
const THAWED_MS = 10;

const isCgroupV1 = (file: string): boolean => file.endsWith(".state");

export function freezerValue(file: string, isFrozen: boolean): string {
  if (isCgroupV1(file)) return isFrozen ? "FROZEN" : "THAWED";
  return isFrozen ? "1" : "0";
}

/** Requests the state. The processes of a frozen cgroup can run a little longer. */
export function setFrozen(file: string, isFrozen: boolean): void {
  unlessGone(() => Deno.writeTextFileSync(file, freezerValue(file, isFrozen), { create: false }));
}

/** Whether all processes of the cgroup have stopped. */
export function isFrozen(file: string): boolean {
  const stateFile = isCgroupV1(file) ? file : `${dirname(file)}/cgroup.events`;
  const state = unlessGone(() => Deno.readTextFileSync(stateFile));
  return state === undefined || /^(FROZEN|frozen 1)$/m.test(state);
}

/** Returns false if a process still runs at the timeout. The caller must thaw in both cases. */
export async function freeze(file: string, timeoutMs: number): Promise<boolean> {
  const deadlineMs = performance.now() + timeoutMs;
  setFrozen(file, true);
  for (let poll = 1; !isFrozen(file); poll++) {
    if (performance.now() > deadlineMs) return false;
    if (isCgroupV1(file) && poll % POLLS_PER_REQUEST === 0) {
      setFrozen(file, false);
      await sleep(THAWED_MS);
      setFrozen(file, true);
    }
    await sleep(POLL_MS);
  }
  return true;
}

function unlessGone<T>(access: () => T): T | undefined {
  try {
    return access();
  } catch (error) {
    const { code } = error as { code?: string };
    if (code === "ENOENT" || code === "ENODEV") return undefined;
    throw error;
  }
}
