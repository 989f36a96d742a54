import assert from "node:assert/strict";
import type { JOBS } from "@/tests/support/greedy_reader.ts";
import { until } from "@/tests/support/until.ts";
import { Reader } from "./reader.ts";
import type { ReaderOptions } from "./reader_process.ts";

const PROGRAM = import.meta.resolve("@/tests/support/greedy_reader.ts");
const ANN = { name: "ann" };

const ends = (pid: number) =>
  until("the reader ends", () => Deno.stat(`/proc/${pid}`).then(() => false, () => true), 10_000);

function start(limits: Partial<ReaderOptions> = {}) {
  const reader = new Reader<typeof JOBS>({
    // An agent writes no core dumps either.
    command: "sh",
    args: ["-c", 'ulimit -c 0; exec "$0" run -A "$1"', Deno.execPath(), PROGRAM],
    ...{ memoryMib: 256, cpuSeconds: 60, timeoutMs: 300_000, idleMs: 300_000, ...limits },
  });
  return Object.assign(reader, { [Symbol.asyncDispose]: () => reader.release() });
}

Deno.test("a job that exhausts memory ends only the reader, and the next job runs", async () => {
  await using reader = start();
  await assert.rejects(reader.run(ANN, "heap"), { kind: "invalid", message: /too much memory/ });
  await assert.rejects(reader.run(ANN, "buffers"), { kind: "invalid", message: /too much memory/ });
  await assert.rejects(reader.run(ANN, "answer"), { kind: "invalid", message: /too much data/ });
  await assert.rejects(reader.run(ANN, "exit"), { kind: "unavailable", message: /exit code 3/ });
  assert.notEqual(await reader.run(ANN, "pid"), Deno.pid);
});

Deno.test("an endless job is ended, and only its processor time counts against the file", async () => {
  await using reader = start({ cpuSeconds: 0.3 });
  await assert.rejects(reader.run(ANN, "spin"), { kind: "invalid", message: /too much time/ });
  await using busy = start({ timeoutMs: 1 });
  await assert.rejects(busy.run(ANN, "spin"), { kind: "timeout" });
  await using patient = start();
  const pid = await patient.run(ANN, "pid");
  const caller = { ...ANN, signal: AbortSignal.timeout(1) };
  await assert.rejects(patient.run(caller, "wait"), { name: "TimeoutError" });
  await ends(pid);
  assert.notEqual(await patient.run(ANN, "pid"), Deno.pid);
});

Deno.test("callers share one reader in turns, and each has a bounded queue", async () => {
  await using reader = start();
  const order: string[] = [];
  const ask = (name: string) => reader.run({ name }, "pid").finally(() => order.push(name));
  const all = [...Array(33).fill("ann"), "bob"].map(ask);
  await assert.rejects(reader.run(ANN, "pid"), { kind: "unavailable" });
  assert.equal(new Set(await Promise.all(all)).size, 1);
  assert.equal(order.indexOf("bob"), 1);
});

Deno.test("answers, errors and the heap are bounded, and the kernel ends the reader first", async () => {
  await using reader = start({ memoryMib: 512 });
  assert(await reader.run(ANN, "heapMib") < 512);
  assert.equal(await reader.run(ANN, "oomScore"), 1000);
  await assert.rejects(reader.run(ANN, "complain"), { message: /^x{2000}$/ });
  const tooLarge = { kind: "invalid", message: /too much data/ };
  const pid = await reader.run(ANN, "pid");
  await assert.rejects(reader.run(ANN, "text"), tooLarge);
  await assert.rejects(reader.run(ANN, "endless"), tooLarge);
  assert.equal(await reader.run(ANN, "pid"), pid, "the reader itself refuses these answers");
  await assert.rejects(reader.run(ANN, "escapes"), tooLarge);
  await assert.rejects(Deno.stat(`/proc/${pid}`), Deno.errors.NotFound);
});

Deno.test("a job that is cancelled while it waits never runs", async () => {
  await using reader = start();
  const first = reader.run(ANN, "pid");
  const stop = new AbortController();
  const cancelled = reader.run({ ...ANN, signal: stop.signal }, "exit");
  stop.abort();
  await assert.rejects(cancelled, { name: "AbortError" });
  assert.equal(await reader.run(ANN, "pid"), await first);
});

Deno.test("earlier jobs do not count against a job's time, and an idle reader ends", async () => {
  await using reader = start({ cpuSeconds: 1.5, idleMs: 1 });
  await Promise.all(Array.from({ length: 10 }, () => reader.run(ANN, "work")));
  await ends(await reader.run(ANN, "pid"));
});
