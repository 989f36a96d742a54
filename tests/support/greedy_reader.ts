/** A reader whose jobs exceed each limit. */
import { serveJobs } from "../../src/adapters/reader/protocol.ts";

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
  answer: () => Array(300_000).fill(0),
  exit: () => Deno.exit(3),
};

if (import.meta.main) await serveJobs(JOBS);
