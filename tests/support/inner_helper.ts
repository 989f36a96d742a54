/** The helper of a patch without a process of its own, which saves a test its start. */
import type { Duplex } from "@/src/base/duplex.ts";
import type { Helper } from "@/src/features/volumes/patch/adapters/agent/helper_process.ts";
import { serveJob } from "@/src/features/volumes/patch/adapters/serve_job.ts";
import { duplexOf } from "@/src/features/volumes/patch/adapters/stream_duplex.ts";

/** @param beforeWrite gets each frame that the helper sends */
export function startInnerHelper(beforeWrite?: (frame: Uint8Array) => Promise<void>): Helper {
  const down = new TransformStream();
  const up = new TransformStream();
  const inner = duplexOf(down.readable, up.writable);
  const write: Duplex["write"] = async (frame) => {
    await beforeWrite?.(frame);
    return await inner.write(frame);
  };
  const served = serveJob({ ...inner, write });
  return { connection: duplexOf(up.readable, down.writable), end: () => served };
}
