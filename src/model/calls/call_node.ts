/**
 * Sends a node call from a manager to a node, and decodes the answer. A long call sends lines of
 * progress before its result.
 */
import type { Clock } from "../../base/clock.ts";
import { FleetError } from "../../base/errors.ts";
import { type HttpAnswer, textOf } from "../../base/http/answer.ts";
import { resultOf } from "../../base/http/result_lines.ts";
import { parseJson } from "../../base/parse_json.ts";
import { mayCall, upgradeRefusal } from "../upgrade/gate.ts";
import { decodeFromNode } from "./from_agent.ts";
import { decode } from "../json.ts";
import {
  type AnswerOf,
  type ArgsOf,
  CallProgress,
  encodeCall,
  type NodeCall,
  UNLIMITED,
} from "./node_call.ts";
import type { View } from "../view.ts";
import { isTemporary } from "../../base/retry.ts";

/**
 * Fewer bytes are no progress: a transfer that hangs still exchanges a few to keep its connection.
 */
const MIN_PROGRESS_BYTES = 4096;

/**
 * Observes the calls of a job, such as a backup, to notice when the job stalls. The function runs
 * as a call begins. Its result gets `advanced` for each real progress, and `ended` once.
 * `isAnswered` is false after a temporary failure, such as a timeout. A refusal counts as an
 * answer.
 */
export type CallWatch = (nodeId: string) => { advanced(): void; ended(isAnswered: boolean): void };

/** Sends requests to nodes. The `Leader` is such a link, and routes get theirs from `nodeLink`. */
export interface NodeLink {
  ask(nodeId: string, path: string, signal: AbortSignal): Promise<HttpAnswer>;
  readonly clock: Pick<Clock, "after">;
  /** Set for the calls of a job. */
  readonly watch?: CallWatch | undefined;
  /**
   * Set on the leader. A call that the gate holds back is then refused without a request.
   */
  readonly store?: View;
}

/** The link of a request to the API. It has no store, and reads the cluster as its request does. */
export interface RequestLink extends NodeLink {
  read<T>(read: (view: View) => T, signal: AbortSignal): Promise<{ value: T }>;
}

export interface NodeCallOptions {
  readonly signal: AbortSignal;
  readonly onProgress?: ((progress: CallProgress) => void) | undefined;
}

/**
 * @throws FleetError with the node's reason; timeout; invalid for a malformed answer; unavailable
 * if the node has another version
 */
export async function callNode<C extends NodeCall>(
  link: NodeLink,
  nodeId: string,
  call: C,
  args: ArgsOf<C>,
  { signal, onProgress }: Partial<NodeCallOptions>,
): Promise<AnswerOf<C>> {
  const node = link.store?.get("node", nodeId);
  if (node && !mayCall(node, call.name)) throw upgradeRefusal(node, "this work");
  const limits = startTimeLimits(link.clock, call);
  const watch = link.watch?.(nodeId);
  const reportProgress = progressReporter(watch, onProgress);
  let isAnswered = true;
  try {
    const either = signal ? AbortSignal.any([signal, limits.signal]) : limits.signal;
    const answer = await link.ask(nodeId, encodeCall(call, args), either);
    if (call.answer === "bytes") return answer.body as AnswerOf<C>;
    const raw = call.jsonBytes !== undefined
      ? parseJson(await textOf(answer, call.jsonBytes))
      : await resultOf(answer, (line) => {
        limits.restartSilence();
        reportProgress(decodeFromNode(CallProgress, line, "progress"));
      }, call.resultChars);
    const decodeAnswer = call.isVerbatim ? decode : decodeFromNode;
    return decodeAnswer(call.answer, raw, call.name) as AnswerOf<C>;
  } catch (error) {
    isAnswered = !isTemporary(error);
    throw error;
  } finally {
    watch?.ended(isAnswered);
    limits.cancel();
  }
}

/** A call's two time limits: one for the whole call, and one between two lines of progress. */
interface TimeLimits {
  /** Aborts when either limit has passed. */
  readonly signal: AbortSignal;
  restartSilence(): void;
  cancel(): void;
}

function startTimeLimits(clock: NodeLink["clock"], call: NodeCall): TimeLimits {
  const timeout = new AbortController();
  const giveUp = () => timeout.abort(new FleetError("timeout", "the node does not answer"));
  const startTimer = (ms = UNLIMITED) => ms === UNLIMITED ? () => {} : clock.after(ms, giveUp);
  const cancelTotal = startTimer(call.timeoutMs);
  let cancelSilence = startTimer(call.silenceMs);
  return {
    signal: timeout.signal,
    restartSilence() {
      cancelSilence();
      cancelSilence = startTimer(call.silenceMs);
    },
    cancel() {
      cancelTotal();
      cancelSilence();
    },
  };
}

/** Returns a function that passes progress to the caller, and tells the watch of real advances. */
function progressReporter(
  watch: ReturnType<CallWatch> | undefined,
  onProgress: NodeCallOptions["onProgress"],
): (progress: CallProgress) => void {
  let bytesAtLastAdvance = 0;
  return (progress) => {
    const { Advanced, Reached, Bytes = bytesAtLastAdvance } = progress;
    if (Advanced || Reached || Bytes - bytesAtLastAdvance >= MIN_PROGRESS_BYTES) {
      bytesAtLastAdvance = Bytes;
      watch?.advanced();
    }
    if (!Advanced) onProgress?.(progress);
  };
}
