/** The life of a helper process: it takes one job from its agent, and answers with the result. */
import type { Duplex } from "@/src/base/duplex.ts";
import { Channel } from "../../transfer/adapters/framed_channel.ts";
import { failureOf } from "./frames.ts";
import type { ReceiveJob, SendJob } from "./jobs.ts";
import { Line } from "./line.ts";

export async function serveJob(connection: Duplex): Promise<void> {
  const channel = new Channel(connection);
  const line = new Line(channel);
  try {
    const job = await line.fromAgent<SendJob | ReceiveJob>();
    const result = job.role === "send"
      ? await (await import("./source/send_patch.ts")).sendPatch(job, line)
      : await (await import("./target/receive_patch.ts")).receivePatch(job, line);
    await line.tell({ result: result ?? {} });
  } catch (error) {
    await line.tell(failureOf(error));
  }
  await channel.untilClosed();
}
