import { concatBytes } from "../../base/concat_bytes.ts";

/**
 * Waits for a program's end and the output of its pipes. Use it in place of `child.output()`, whose
 * result holds 100 KB for each pipe that V8 does not count. V8 therefore sees no reason to collect
 * such results, and they pile up to hundreds of MiB.
 */
export async function outputOf(child: Deno.ChildProcess): Promise<Deno.CommandOutput> {
  const [status, stdout, stderr] = await Promise.all([
    child.status,
    readPipe(child, "stdout"),
    readPipe(child, "stderr"),
  ]);
  return { ...status, stdout, stderr };
}

async function readPipe(
  child: Deno.ChildProcess,
  name: "stdout" | "stderr",
): Promise<Uint8Array<ArrayBuffer>> {
  let pipe: ReadableStream<Uint8Array>;
  try {
    pipe = child[name];
  } catch {
    // Deno throws for an output that is no pipe.
    return new Uint8Array();
  }
  const pieces: Uint8Array[] = [];
  // Each piece is a view of a buffer of 64 KiB.
  for await (const piece of pipe) pieces.push(piece.slice());
  return concatBytes(pieces);
}
