/**
 * Runs the helper process of a patch, and passes frames between it and the other node. The helper
 * does all work on files, so a slow or hung disk never stops the agent.
 */
import type { Duplex } from "@/src/base/duplex.ts";
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";
import { FleetError } from "@/src/base/errors.ts";
import { Channel } from "../../../transfer/adapters/framed_channel.ts";
import { failureOf, frameFor, messagesIn, partnerOf, throwIfFailure } from "../frames.ts";
import type { HelperJob, Request } from "../jobs.ts";
import { duplexOf } from "../stream_duplex.ts";

/** A helper whose line has ended may take this long to note what it has done. */
const EXIT_MS = 10_000;
export const STOPPED =
  "the process that copies the data has stopped: check the node's disks and memory";

export interface Helper {
  readonly connection: Duplex;
  /** Absent if the helper has no process of its own. */
  readonly pid?: number;
  /** Waits for its end, which the end of the connection begins. */
  readonly end: () => Promise<void>;
}

export type StartHelper = () => Helper;

/** @param own the command that starts this program */
export const helperStarter = (own: { command: string; args: string[] }): StartHelper => () => {
  const child = new MeasuredCommand(own.command, {
    args: [...own.args, "__patch"],
    // The runtime does not start in a folder that was deleted.
    cwd: "/",
    stdin: "piped",
    stdout: "piped",
    stderr: "null",
  }).spawn();
  const end = async () => {
    const timer = setTimeout(() => child.kill("SIGKILL"), EXIT_MS);
    await child.status.finally(() => clearTimeout(timer));
  };
  return { connection: duplexOf(child.stdout, child.stdin), pid: child.pid, end };
};

export interface HelperRun {
  readonly start: StartHelper;
  readonly job: HelperJob;
  /** The connection to the other node, if the job has one. */
  readonly peer?: Channel;
  readonly answer?: (request: Request) => Promise<object> | object;
  /** Gets the size of each frame from the other node. */
  readonly onBytes?: (count: number) => void;
  /** Runs while the helper's work advances. */
  readonly onProgress?: () => void;
  /** Runs at once when the job has failed, while the helper may still be ending. */
  readonly onFailure?: (error: unknown) => void;
  readonly signal: AbortSignal;
}

/**
 * Returns the result of the job, after the helper has ended.
 * @throws FleetError the helper's, or the other node's
 */
export async function runHelper<Result>(run: HelperRun): Promise<Result> {
  const { peer, signal } = run;
  signal.throwIfAborted();
  const helper = run.start();
  const own = new Channel(helper.connection, STOPPED);
  const ended = new AbortController();
  const either = AbortSignal.any([signal, ended.signal]);
  const aborted = new Promise<never>((_, reject) => {
    either.addEventListener("abort", () => reject(either.reason), { once: true });
  });
  own.onProgress = () => {
    run.onProgress?.();
    peer?.sendProgress();
  };
  void own.sendBytes(frameFor("agent", run.job));
  const inbound = passInbound(run, own, either);
  try {
    return await Promise.race([passOutbound<Result>(run, own), aborted]);
  } catch (error) {
    run.onFailure?.(error);
    throw error;
  } finally {
    ended.abort();
    own.close();
    await Promise.all([inbound, helper.end()]);
  }
}

/** The helper learns of a lost connection after all that has arrived before. */
async function passInbound(
  { peer, onBytes }: HelperRun,
  own: Channel,
  signal: AbortSignal,
): Promise<void> {
  try {
    while (peer) {
      const frame = await peer.receiveBytes(signal);
      if (partnerOf(frame) !== "peer") {
        throw new FleetError("invalid", "the other node speaks no patch");
      }
      onBytes?.(frame.length);
      await own.sendBytes(frame);
    }
  } catch (error) {
    void own.sendBytes(frameFor("peer", failureOf(error)));
  }
}

async function passOutbound<Result>({ peer, answer }: HelperRun, own: Channel): Promise<Result> {
  while (true) {
    const frame = await own.receiveBytes();
    if (partnerOf(frame) === "peer") {
      peer!.signal.throwIfAborted();
      await peer!.sendBytes(frame);
      continue;
    }
    const message = messagesIn(frame)[0]!;
    throwIfFailure(message);
    const said = message.value as { readonly result: Result } | Request;
    if ("result" in said) return said.result;
    void own.sendBytes(frameFor("agent", await answer!(said)));
  }
}
