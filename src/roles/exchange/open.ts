import type { Clock } from "../../base/clock.ts";
import type { Duplex } from "../../base/duplex.ts";
import { FleetError, withCause } from "../../base/errors.ts";
import { isTemporaryOrCanceled, retry } from "../../base/retry.ts";
import type { ExchangeMessage, ExchangeRequest } from "../../model/calls/exchange.ts";
import type { BulkStream } from "../bulk_streams.ts";
import { ResumableDuplex } from "./resumable_duplex.ts";

/** How long fleet tries to resume a broken exchange before the exchange fails. */
const RESUME_MS = 15_000;
const RETRY_MS = 250;

export interface ExchangeOpener {
  /** Opens a stream to the node, through the current leader. */
  readonly open: (message: ExchangeMessage, signal: AbortSignal) => Promise<BulkStream>;
  readonly clock: Clock;
  /** Returns an id that nobody can guess. */
  readonly newId: () => string;
}

/** A stream whose first message has arrived. */
interface Started extends BulkStream {
  /** The number of bytes that the node has received so far. */
  readonly received: number;
  readonly messages: AsyncIterator<unknown>;
}

/**
 * Starts an exchange, which is an HTTP request relayed to a node, and returns its connection. The
 * node sends the request line and headers to its engine. The caller writes the request body to the
 * connection, and then reads the full HTTP response from it. Aborting the signal closes the
 * connection.
 * @throws FleetError from the leader or the node
 */
export async function openExchange(
  request: ExchangeRequest,
  opener: ExchangeOpener,
  signal: AbortSignal,
): Promise<Duplex> {
  const id = opener.newId();
  const started = await start(opener, { ...request, id }, signal);
  const connection = resumable(request, { id, opener, started });
  if (signal.aborted) connection.close();
  signal.addEventListener("abort", () => connection.close(), { once: true });
  return connection;
}

async function start(
  { open }: ExchangeOpener,
  message: ExchangeMessage,
  signal: AbortSignal,
): Promise<Started> {
  // Forward the abort only while the stream is being opened. Cancelling the stream after it has
  // started would lose its last messages.
  const opening = new AbortController();
  const onAbort = () => opening.abort(signal.reason);
  signal.throwIfAborted();
  signal.addEventListener("abort", onAbort, { once: true });
  try {
    const { stream, release } = await open(message, opening.signal);
    try {
      const messages = stream[Symbol.asyncIterator]();
      const { done, value: first } = await messages.next();
      if (done || typeof first !== "object" || first === null) {
        throw new FleetError(
          "unavailable",
          "the node closed the connection without an answer: try again",
        );
      }
      return { stream, release, received: receivedIn(first), messages };
    } catch (error) {
      stream.cancel("the exchange did not start");
      release();
      throw error;
    }
  } finally {
    signal.removeEventListener("abort", onAbort);
  }
}

/** @throws FleetError unimplemented if the node cannot resume an exchange */
function receivedIn({ received }: { received?: unknown }): number {
  if (typeof received === "number") return received;
  throw new FleetError(
    "unimplemented",
    "the node's fleet is too old for this manager: replace its executable (install.sh)",
  );
}

/** A connection that continues on another stream when its current stream breaks. */
function resumable(
  { taskId, nodeId }: ExchangeRequest,
  { id, opener, started }: { id: string; opener: ExchangeOpener; started: Started },
): Duplex {
  const link = new ResumableDuplex((error) => void resume(error));
  const attach = ({ stream, received, messages, release }: Started) =>
    void link.attach(stream, received, messages).finally(release);
  const reopen = async (): Promise<void> => {
    if (link.isOver) return;
    const node = nodeId === undefined ? {} : { nodeId };
    const message = { taskId, ...node, path: "resume", id, received: link.received };
    attach(await start(opener, message, new AbortController().signal));
  };
  const resume = (broken: FleetError): Promise<void> =>
    retry(reopen, {
      clock: opener.clock,
      isWorthRetry: isTemporaryOrCanceled,
      limit: { ms: RESUME_MS },
      pauseMs: RETRY_MS,
    }).catch((error: unknown) => {
      const reason = withCause(`${broken.message}; the transfer cannot continue`, error);
      link.fail(new FleetError("unavailable", reason));
    });
  attach(started);
  return link;
}
