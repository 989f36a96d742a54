/** The life of a helper process: it takes one job from its agent, and answers with the result. */
import type { Duplex } from "@/src/base/duplex.ts";
import { Channel } from "../../transfer/adapters/framed_channel.ts";
import { failureOf } from "./frames.ts";
import type { HelperJob } from "./jobs.ts";
import { Line } from "./line.ts";

export async function serveJob(connection: Duplex): Promise<void> {
  const channel = new Channel(connection);
  const line = new Line(channel);
  try {
    const result = await run(await line.fromAgent<HelperJob>(), line);
    await line.tell({ result: result ?? {} });
  } catch (error) {
    await line.tell(failureOf(error));
  }
  await channel.untilClosed();
}

async function run(job: HelperJob, line: Line): Promise<object | void> {
  switch (job.role) {
    case "send":
      return await (await import("./source/send_patch.ts")).sendPatch(job, line);
    case "receive":
      return await (await import("./target/receive_patch.ts")).receivePatch(job, line);
    case "compare":
      return await (await import("./source/compare_with_index.ts")).compareWithIndex(job, line);
    // These go on until the agent hangs up.
    case "copy":
      return await (await import("./local/serve_passes.ts")).servePasses(job, line);
    case "equal-files":
      return await (await import("./local/serve_batches.ts")).serveBatches(job, line);
  }
}
