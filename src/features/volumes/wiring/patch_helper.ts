import { serveJob } from "../patch/adapters/serve_job.ts";
import { duplexOf } from "../patch/adapters/stream_duplex.ts";

/** Implements the hidden command `fleet __patch`. Returns the exit code. */
export async function patchHelper(): Promise<number> {
  await serveJob(duplexOf(Deno.stdin.readable, Deno.stdout.writable));
  return 0;
}
