import assert from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { SpareMemory, untouchedFiles } from "./spare_memory.ts";

const MIB = 1024 * 1024;

function fakeMemory() {
  const state = {
    heapUsed: 20 * MIB,
    anonymousRss: 25 * MIB,
    mappedRss: 20 * MIB,
    released: 0,
    trimmed: 0,
  };
  return {
    state,
    usage: () => state,
    release: () => {
      state.released++;
      state.anonymousRss = state.heapUsed + 5 * MIB;
    },
    trim: () => {
      state.trimmed++;
      state.mappedRss = 20 * MIB;
    },
  };
}

Deno.test("memory is released once, after the last start", async () => {
  const clock = new ManualClock();
  const { state, ...memory } = fakeMemory();
  const spare = new SpareMemory(clock, memory);
  spare.releaseSoon();
  await clock.advance(9_000);
  spare.releaseSoon();
  await clock.advance(9_000);
  assert.equal(state.released, 0);
  await clock.advance(600_000);
  assert.equal(state.released, 1);
  spare.releaseSoon();
  spare.close();
  await clock.advance(600_000);
  assert.equal(state.released, 1);
  assert.equal(clock.timers, 0);
});

Deno.test("after a burst of work, memory is released once the agent is idle", async () => {
  const clock = new ManualClock();
  const { state, ...memory } = fakeMemory();
  const spare = new SpareMemory(clock, memory);
  spare.releaseSoon();
  await clock.advance(20_000);
  for (const used of [30, 50, 30, 50]) {
    Object.assign(state, { heapUsed: used * MIB, anonymousRss: 60 * MIB });
    await clock.advance(60_000);
    assert.equal(state.released, 1, "still busy");
  }
  await clock.advance(60_000);
  assert.equal(state.released, 2);
  await clock.advance(600_000);
  assert.equal(state.released, 2, "once is enough");
  spare.close();
});

Deno.test("an agent whose few periodic jobs make much garbage counts as idle", async () => {
  const clock = new ManualClock();
  const { state, ...memory } = fakeMemory();
  let cpuMs = 0;
  const spare = new SpareMemory(clock, { ...memory, cpuMs: () => cpuMs });
  spare.releaseSoon();
  await clock.advance(20_000);
  for (const [usedMs, released] of [[5_000, 1], [5_000, 1], [200, 2]] as const) {
    cpuMs += usedMs;
    Object.assign(state, { heapUsed: state.heapUsed + 6 * MIB, anonymousRss: 60 * MIB });
    await clock.advance(60_000);
    assert.equal(state.released, released);
  }
  spare.close();
});

Deno.test("a little garbage is released only every five minutes", async () => {
  const clock = new ManualClock();
  const { state, ...memory } = fakeMemory();
  const spare = new SpareMemory(clock, memory);
  spare.releaseSoon();
  await clock.advance(20_000);
  state.anonymousRss += 10 * MIB;
  await clock.advance(240_000);
  assert.equal(state.released, 1);
  await clock.advance(120_000);
  assert.equal(state.released, 2);
  spare.close();
});

Deno.test("an agent near its memory target releases less garbage than a small one", async () => {
  for (const [heapMiB, released] of [[17, 1], [23, 2]] as const) {
    const clock = new ManualClock();
    const { state, ...memory } = fakeMemory();
    state.heapUsed = heapMiB * MIB;
    const spare = new SpareMemory(clock, memory);
    spare.releaseSoon();
    await clock.advance(20_000);
    state.anonymousRss += 5 * MIB;
    await clock.advance(600_000);
    assert.equal(state.released, released);
    spare.close();
  }
});

Deno.test("the release after a join waits while the agent is busy", async () => {
  const clock = new ManualClock();
  const { state, ...memory } = fakeMemory();
  const busyMs = 180_000;
  const began = clock.monotonic();
  const cpuMs = () => Math.min(clock.monotonic() - began, busyMs) / 2;
  const spare = new SpareMemory(clock, { ...memory, cpuMs });
  spare.releaseSoon();
  await clock.advance(busyMs);
  assert.equal(state.released, 0);
  await clock.advance(120_000);
  assert.equal(state.released, 1);
  await clock.advance(600_000);
  assert.equal(state.released, 1);
  spare.close();
});

Deno.test("a postponed release also happens on a slow machine that is never quite idle", async () => {
  const clock = new ManualClock();
  const { state, ...memory } = fakeMemory();
  const began = clock.monotonic();
  const cpuMs = () =>
    Math.min(clock.monotonic() - began, 10_000) + (clock.monotonic() - began) / 30;
  const spare = new SpareMemory(clock, { ...memory, cpuMs });
  spare.releaseSoon();
  for (let minute = 0; minute < 3; minute++) {
    state.heapUsed += 6 * MIB;
    await clock.advance(60_000);
  }
  assert.equal(state.released, 1);
  spare.close();
});

Deno.test("the work of joining does not postpone the release", async () => {
  const clock = new ManualClock();
  const { state, ...memory } = fakeMemory();
  const began = clock.monotonic();
  const cpuMs = () => Math.min(clock.monotonic() - began, 3_000);
  const spare = new SpareMemory(clock, { ...memory, cpuMs });
  spare.releaseSoon();
  await clock.advance(11_000);
  assert.equal(state.released, 1);
  spare.close();
});

Deno.test("code that a rare job has mapped is unmapped, unless the agent is busy", async () => {
  const clock = new ManualClock();
  const { state, ...memory } = fakeMemory();
  let cpuMs = 0;
  const spare = new SpareMemory(clock, { ...memory, cpuMs: () => cpuMs });
  for (const [usedMs, mapped, trimmed] of [[100, 22, 0], [30_000, 30, 0], [100, 30, 1]] as const) {
    cpuMs += usedMs;
    state.mappedRss = mapped * MIB;
    await clock.advance(60_000);
    assert.equal(state.trimmed, trimmed);
  }
  assert.equal(state.released, 0);
  spare.close();
});

Deno.test("a release that only waited for a busy machine is repeated later", async () => {
  const clock = new ManualClock();
  const { state, ...memory } = fakeMemory();
  const spare = new SpareMemory(clock, {
    ...memory,
    cpuMs: () => 100 * state.released,
    release: () => {
      memory.release();
      clock.work(900);
    },
  });
  spare.releaseSoon();
  await clock.advance(20_000);
  state.anonymousRss = 60 * MIB;
  await clock.advance(120_000);
  assert.equal(state.released, 2);
  spare.close();
});

Deno.test("a machine that releases memory too slowly does not repeat this while the agent works", async () => {
  const clock = new ManualClock();
  const { state, ...memory } = fakeMemory();
  let time = 0;
  const slow = {
    now: () => clock.now(),
    monotonic: () => time || clock.monotonic(),
    after: (ms: number, run: () => void) => clock.after(ms, run),
  };
  const spare = new SpareMemory(slow, {
    ...memory,
    release: () => {
      memory.release();
      time = clock.monotonic() + 900;
    },
  });
  spare.releaseSoon();
  await clock.advance(20_000);
  assert.equal(state.released, 1);
  time = 0;
  Object.assign(state, { heapUsed: 20 * MIB, anonymousRss: 60 * MIB });
  await clock.advance(600_000);
  assert.equal(state.released, 1);
  spare.close();
});

Deno.test("memory that the agent has freed is returned to the system", async () => {
  const libc = Deno.dlopen("libc.so.6", {
    malloc: { parameters: ["usize"], result: "pointer" },
    memset: { parameters: ["pointer", "i32", "usize"], result: "pointer" },
    free: { parameters: ["pointer"], result: "void" },
  });
  const residentMiB = () =>
    Number(/VmRSS:\s+(\d+)/.exec(Deno.readTextFileSync("/proc/self/status"))?.[1]) / 1024;
  const blocks = Array.from({ length: 4_000 }, () => {
    const block = libc.symbols.malloc(16_384n);
    libc.symbols.memset(block, 1, 16_384n);
    return block;
  });
  // Keep the last block. If all were free, the C library would return the memory by itself.
  const last = blocks.pop()!;
  for (const block of blocks) libc.symbols.free(block);
  const before = residentMiB();
  const clock = new ManualClock();
  const spare = new SpareMemory(clock);
  spare.releaseSoon();
  await clock.advance(15_000);
  spare.close();
  assert.ok(residentMiB() < before - 40);
  libc.symbols.free(last);
  libc.close();
});

Deno.test("only unchanged read-only parts of files are removed from a process", () => {
  const part = (head: string, anonymousKib: number, swapKib = 0) =>
    `${head}\nRss: 8 kB\nAnonymous: ${anonymousKib} kB\nSwap: ${swapKib} kB\n`;
  const smaps = part("1000-3000 r-xp 00000000 fe:00 12 /usr/bin/deno", 0) +
    part("3000-4000 r--p 00002000 fe:00 12 /usr/bin/deno", 4) +
    part("4000-5000 rw-p 00003000 fe:00 12 /usr/bin/deno", 0) +
    part("6000-7000 r--p 00000000 00:00 0 ", 0) +
    part("8000-9000 r-xp 00000000 00:00 0 [vdso]", 0) +
    part("a000-b000 r--p 00000000 fe:00 13 /usr/lib/libc.so.6", 0) +
    part("b000-c000 r--p 00001000 fe:00 13 /usr/lib/libc.so.6", 0, 4) +
    part("c000-d000 r--s 00000000 fe:00 14 /var/cache/v8_code_cache_v2", 0) +
    part("d000-e000 rw-s 00000000 fe:00 15 /var/cache/v8_code_cache_v2-shm", 0);
  assert.deepEqual(untouchedFiles(smaps), [
    { start: 0x1000n, bytes: 0x2000n },
    { start: 0xa000n, bytes: 0x1000n },
    { start: 0xc000n, bytes: 0x1000n },
  ]);
});
