/** Finds the bytes of paths that are not UTF-8, which restic's JSON loses. */
import { Buffer } from "node:buffer";
import {
  type BytePath,
  bytePath,
  textPath,
} from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import type { Restic } from "./restic.ts";
import { MAX_CHARS, tooLong } from "./restic_output.ts";

/** restic's JSON has the character U+FFFD for each byte that is not UTF-8. */
export const hasLostBytes = (path: string): boolean => path.includes("\ufffd");

/** Go and JavaScript disagree on the number of lost characters. */
export const withoutCount = (path: string): string => path.replace(/\ufffd+/g, "\ufffd");

/** Runs a command of restic, and passes on each line of its output with all its bytes. */
export async function eachByteLine(
  restic: Restic,
  args: readonly string[],
  signal: AbortSignal,
  take: (line: BytePath) => void,
): Promise<void> {
  let rest = "";
  const onBytes = (bytes: Uint8Array): void => {
    const lines = (rest + Buffer.from(bytes).toString("latin1")).split("\n");
    rest = lines.pop()!;
    if (rest.length > MAX_CHARS) throw tooLong();
    for (const line of lines) take(line);
  };
  await restic.command(args, { signal, onBytes });
}

/**
 * Runs `restic ls` again without `--json`. That list has the bytes, in the same order.
 * @param unclear all paths with lost bytes that the same `args` have listed in JSON
 */
export async function exactPaths(
  restic: Restic,
  args: readonly string[],
  unclear: readonly string[],
  signal: AbortSignal,
): Promise<BytePath[]> {
  const exact = unclear.map(bytePath);
  if (unclear.length === 0) return exact;
  const waiting = Map.groupBy(unclear.keys(), (index) => withoutCount(unclear[index]!));
  // A path with line breaks takes several lines.
  const lineCounts = new Set(unclear.map((path) => path.split("\n").length));
  const mostLines = Math.max(...lineCounts);
  const lastLines: BytePath[] = [];
  await eachByteLine(restic, args, signal, (line) => {
    lastLines.push(line);
    if (lastLines.length > mostLines) lastLines.shift();
    for (const count of lineCounts) {
      const path = lastLines.slice(-count).join("\n");
      const index = waiting.get(withoutCount(textPath(path)))?.shift();
      if (index !== undefined) exact[index] = path;
    }
  });
  return exact;
}
