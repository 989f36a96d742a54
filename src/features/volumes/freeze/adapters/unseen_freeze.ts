/**
 * Freezes containers without the engine's knowledge, so that their health stays as it is.
 * `../DESIGN.md` has the reasons.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { noteFreeze } from "@/src/adapters/docker/freeze_times.ts";
import { FleetError } from "@/src/base/errors.ts";
import { exists } from "../../disks/adapters/folders.ts";
import { FileLease } from "./file_lease.ts";
import { freeze, freezerValue, isFrozen, setFrozen } from "./freezer.ts";
import { readShimWork, type RuncContainer, type ShimWork } from "./runc_container.ts";

/** How long a freeze waits for a running health check, whose timeout would go on meanwhile. */
const CHECK_WAIT_MS = 10_000;
/** How long a freeze waits for an instant at which runc does nothing for the containers. */
const IDLE_WAIT_MS = 20_000;
const IDLE_POLL_MS = 50;
const FREEZE_TIMEOUT_MS = 10_000;
/** How long a request to stop or pause a frozen container waits at most. */
const REQUEST_POLL_MS = 500;
/** runc's commands that end a freeze. All others, such as `exec`, wait for its end. */
const URGENT_COMMANDS = ["kill", "delete", "pause", "resume", "update", "checkpoint"];
/**
 * The arguments are pairs of a value and a file. The input ends only with the agent. A service
 * manager then signals all processes of the service, which must not end this one before its work.
 */
const SCRIPT = `trap '' HUP INT TERM
read -r _
while [ $# -gt 0 ]; do echo "$1" >"$2"; shift 2; done`;

export interface FreezeTarget extends RuncContainer {
  readonly name: string;
  readonly hasHealthCheck: boolean;
}

interface Held {
  readonly target: FreezeTarget;
  readonly lease: FileLease;
}

/**
 * Runs `work` while the containers are frozen. They are thawed at once, and the signal of `work`
 * aborts, if `signal` aborts or if somebody stops, kills or pauses one of them. A container that a
 * person has paused stays paused.
 * @throws FleetError unavailable if the containers were not frozen for all of `work`
 */
export async function whileFrozenUnseen<T>(
  targets: readonly FreezeTarget[],
  work: (signal: AbortSignal) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  if (targets.length === 0) return await work(signal);
  const interruption = new AbortController();
  const ended = AbortSignal.any([signal, interruption.signal]);
  await using afterThaw = new AsyncDisposableStack();
  // A stack is undone backwards, so the leases are released after the thaw.
  using frozen = new DisposableStack();
  const held = await holdWhenIdle(targets, signal);
  for (const { lease } of held) frozen.use(lease);
  const running = held.map(({ target }) => target).filter((target) =>
    !isFrozen(target.freezerFile)
  );
  const freezerFiles = running.map(({ freezerFile }) => freezerFile);
  afterThaw.use(startThawGuard(freezerFiles, held.map(({ lease }) => lease)));
  for (const { id, freezerFile } of running) {
    frozen.defer(noteFreeze(id));
    frozen.defer(() => setFrozen(freezerFile, false));
  }
  await freezeAll(running);

  ended.throwIfAborted();
  const thaw = () => frozen.dispose();
  ended.addEventListener("abort", thaw);
  frozen.defer(() => ended.removeEventListener("abort", thaw));
  const timer = setInterval(() => {
    const wanted = attendToRequests(held);
    if (wanted) interruption.abort(interrupted(wanted));
  }, REQUEST_POLL_MS);
  frozen.defer(() => clearInterval(timer));

  // An error of `work` after an early thaw is only a consequence of that thaw.
  const result = await work(ended).finally(() => ended.throwIfAborted());
  const thawed = held.find(({ target }) => !isFrozen(target.freezerFile));
  if (thawed) throw interrupted(thawed.target);
  return result;
}

/** Takes the leases of all containers at an instant when none runs a request or a health check. */
async function holdWhenIdle(
  targets: readonly FreezeTarget[],
  signal: AbortSignal,
): Promise<Held[]> {
  const beganMs = performance.now();
  while (true) {
    signal.throwIfAborted();
    const waitedMs = performance.now() - beganMs;
    using leases = new DisposableStack();
    const held = targets.filter(({ stateFile }) => exists(stateFile))
      .map((target) => ({ target, lease: leases.use(new FileLease(target.stateFile)) }));
    const busy = held.find(({ lease }) => !lease.take())?.target ?? findBusy(targets, waitedMs);
    if (!busy) {
      leases.move();
      return held;
    }
    leases.dispose();
    if (waitedMs > IDLE_WAIT_MS) throw cannotFreeze(busy, "the engine keeps working on it");
    await sleep(IDLE_POLL_MS);
  }
}

function findBusy(targets: readonly FreezeTarget[], waitedMs: number): FreezeTarget | undefined {
  const work = readShimWork(targets);
  return targets.find((target) => isBusy(work.get(target.id)!, target, waitedMs));
}

function isBusy(work: ShimWork, { hasHealthCheck }: FreezeTarget, waitedMs: number): boolean {
  if (work.requests.length > 0) return true;
  // A check looks like any other `exec`, but a person's shell is soon older.
  const mayRunCheck = hasHealthCheck && work.execAgesMs.some((ageMs) => ageMs < CHECK_WAIT_MS);
  return mayRunCheck && waitedMs < CHECK_WAIT_MS;
}

async function freezeAll(targets: readonly FreezeTarget[]): Promise<void> {
  // All attempts must end before the thaw, or one could freeze its container again.
  const attempts = await Promise.allSettled(targets.map(async (target) => {
    if (await freeze(target.freezerFile, FREEZE_TIMEOUT_MS)) return;
    throw cannotFreeze(target, "one of its processes waits for a disk or a share");
  }));
  for (const attempt of attempts) {
    if (attempt.status === "rejected") throw attempt.reason;
  }
}

/** Returns a container with an urgent request, and renews the leases that have run out. */
function attendToRequests(held: readonly Held[]): FreezeTarget | undefined {
  const disturbed = held.filter(({ lease }) => !lease.isUndisturbed);
  if (disturbed.length === 0) return undefined;
  const work = readShimWork(disturbed.map(({ target }) => target));
  for (const { target, lease } of disturbed) {
    const { requests } = work.get(target.id)!;
    if (requests.flat().some((word) => URGENT_COMMANDS.includes(word))) return target;
    if (requests.length === 0) lease.take();
  }
}

const interrupted = ({ name }: FreezeTarget): FleetError =>
  new FleetError(
    "unavailable",
    `container ${name} was stopped, paused or changed while its data was read: try again`,
  );

const cannotFreeze = ({ name }: FreezeTarget, why: string): FleetError =>
  new FleetError("unavailable", `container ${name} cannot be frozen, because ${why}: try again`);

/**
 * Starts a small process that thaws cgroups if the agent dies during their freeze. It thaws nothing
 * once it is disposed. It shares the `leases`, so requests that wait for them go on only after the
 * thaw.
 */
function startThawGuard(
  freezerFiles: readonly string[],
  leases: readonly FileLease[],
): AsyncDisposable {
  const thaws = freezerFiles.flatMap((file) => [freezerValue(file, false), file]);
  const command = new Deno.Command("sh", {
    args: ["-c", SCRIPT, "fleet-thaw-guard", ...thaws],
    stdin: "piped",
    stdout: "null",
    stderr: "null",
    // Signals to the agent's process group must not reach the guard.
    detached: true,
  });
  for (const lease of leases) lease.setInherited(true);
  try {
    const guard = command.spawn();
    return { [Symbol.asyncDispose]: () => dismiss(guard) };
  } finally {
    for (const lease of leases) lease.setInherited(false);
  }
}

async function dismiss(guard: Deno.ChildProcess): Promise<void> {
  try {
    guard.kill("SIGKILL");
  } catch { /* Somebody else has killed it. */ }
  await guard.status;
  await guard.stdin.close().catch(() => {});
}
