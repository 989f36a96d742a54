/**
 * Measures requests in the processor time of their thread, so that a busy machine changes little.
 * Work must grow in proportion, and the event loop must get its turns.
 */
import assert from "node:assert/strict";
import process from "node:process";

/** A quarter of the input needs a quarter of the time, and a sixteenth if the work is quadratic. */
const MAX_GROWTH = 9;
/** Shorter times are mostly noise, such as the loading of code. */
const NOISE_MS = 300;
/** Managers elect another leader after 1 to 2 s of silence. A node is down after 15 s. */
const MAX_STALL_MS = 1_000;

export type Requests = Record<string, () => Promise<unknown>>;
/** The largest count within a limit, and a cluster with the requests for a count. */
export type Limit = readonly [
  most: number,
  begin: (count: number, cleanup: AsyncDisposableStack) => Promise<Requests>,
];

export const many = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));
export const entries = (count: number, key: (i: number) => string, value: unknown = "1") =>
  Object.fromEntries(many(count, (i) => [key(i), value]));

const cpuMs = () => process.threadCpuUsage().user / 1_000;
let [turnMs, stallMs] = [0, 0];

/** Ends a stall, as each wait for the disk does. */
export function turn(): void {
  stallMs = Math.max(stallMs, cpuMs() - turnMs);
  turnMs = cpuMs();
}

/** Runs work that an agent leaves to another process. It counts as work, but as no stall. */
export async function elsewhere<T>(work: () => T | Promise<T>): Promise<T> {
  turn();
  const before = stallMs;
  try {
    return await work();
  } finally {
    [turnMs, stallMs] = [cpuMs(), before];
  }
}

async function measure(request: () => Promise<unknown>) {
  const beganMs = cpuMs();
  [turnMs, stallMs] = [beganMs, 0];
  // This timer stands for the heartbeats.
  const timer = setInterval(turn, 1);
  try {
    await request();
  } finally {
    clearInterval(timer);
  }
  turn();
  return { ms: Math.round(cpuMs() - beganMs), stallMs: Math.round(stallMs) };
}

/** Declares a test for each limit, with inputs of this `share` of the limit and a quarter of that. */
export function testLimits(limits: Record<string, Limit>, share: number): void {
  for (const [subject, [most, begin]] of Object.entries(limits)) {
    const timesOf = async (count: number) => {
      await using cleanup = new AsyncDisposableStack();
      const times = new Map<string, Awaited<ReturnType<typeof measure>>>();
      for (const [name, request] of Object.entries(await begin(Math.ceil(count), cleanup))) {
        times.set(name, await measure(request));
      }
      return times;
    };
    Deno.test(`no manager stalls with ${subject}`, async () => {
      const [quarter, whole] = [await timesOf(most * share / 4), await timesOf(most * share)];
      const maxStallMs = NOISE_MS + (MAX_STALL_MS - NOISE_MS) * share;
      const faults = [...whole].flatMap(([name, { ms, stallMs }]) => {
        const less = quarter.get(name)!.ms;
        const figures = `${name}: ${ms} ms, ${less} ms for a quarter, longest stall ${stallMs} ms`;
        if (share === 1 && ms > NOISE_MS) console.log(`${subject}, ${figures}`);
        return ms > NOISE_MS + MAX_GROWTH * less || stallMs > maxStallMs ? figures : [];
      });
      assert.deepEqual(faults, []);
    });
  }
}
