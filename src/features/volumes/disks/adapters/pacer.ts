/**
 * Keeps the agent responsive during long synchronous loops, such as the renames of a million files.
 */
import { giveTurn } from "@/src/base/abortable.ts";
import { advanced } from "@/src/adapters/host/progress.ts";

const MAX_BUSY_MS = 20;

/**
 * Returns a function for a long loop to await at each step. Once the loop has run for
 * `MAX_BUSY_MS`, the function reports progress and lets other work run.
 */
export function pacer(): () => Promise<void> | void {
  let sinceMs = performance.now();
  return () => {
    if (performance.now() - sinceMs < MAX_BUSY_MS) return;
    advanced();
    return giveTurn().then(() => {
      sinceMs = performance.now();
    });
  };
}
