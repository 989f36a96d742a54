/** A reader whose jobs exceed each limit. */
import { cpuUsage } from "node:process";
import { getHeapStatistics } from "node:v8";
import { serveJobs } from "@/src/adapters/reader/protocol.ts";

export const JOBS = {
  pid: () => Deno.pid,
  heap: () => Array.from({ length: 1_000 }, () => Array(100_000).fill(0.5)).length,
  async buffers() {
    const held = new Uint8Array(300 * 1024 * 1024).fill(1);
    await new Promise(() => setInterval(() => held.length, 1_000));
  },
  spin() {
    for (;;);
  },
  /** Uses 0.2 s of processor time. */
  work() {
    const before = cpuUsage();
    while (cpuUsage(before).user + cpuUsage(before).system < 200_000);
  },
  wait: () => new Promise(() => setInterval(() => {}, 1_000)),
  answer: () => Array(300_000).fill(0),
  text: () => "x".repeat(33 * 1024 * 1024),
  /** Short enough as a value, but six times as long as JSON. */
  escapes: () => "\0".repeat(6 * 1024 * 1024),
  endless: () => "x".repeat(2 ** 31),
  complain: () => Promise.reject(new Error("x".repeat(5_000))),
  heapMib: () => getHeapStatistics().heap_size_limit / 1024 / 1024,
  oomScore: () => Number(Deno.readTextFileSync("/proc/self/oom_score_adj")),
  exit: () => Deno.exit(3),
};

if (import.meta.main) await serveJobs(JOBS);
