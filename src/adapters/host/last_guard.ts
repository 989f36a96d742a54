import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";

const STACK_LINES = 4;
/**
 * Maximum number of failures logged per interval. Further failures are only counted, because one
 * bug can cause thousands a second.
 */
const MAX_TOLD = 10;
const INTERVAL_MS = 10_000;

/**
 * Logs unhandled promise rejections instead of letting them end the agent. Each is a bug, so the
 * log asks for a report. The returned function removes the handler.
 */
export function guardRejections(logger: Logger, now = () => performance.now()): () => void {
  let since = now();
  let count = 0;
  const onRejection = (event: PromiseRejectionEvent) => {
    event.preventDefault();
    if (now() - since >= INTERVAL_MS) {
      if (count > MAX_TOLD) logger.log("error", `${count - MAX_TOLD} more failures of that kind`);
      since = now();
      count = 0;
    }
    if (++count > MAX_TOLD) return;
    const { reason } = event;
    logger.faults?.note("agent-bug");
    logger.log("error", "an unhandled failure; the agent continues; please report it", {
      error: messageOf(reason),
      ...(reason instanceof Error && reason.stack
        ? { at: reason.stack.split("\n").slice(1, 1 + STACK_LINES).map((l) => l.trim()).join(" ") }
        : {}),
    });
  };
  globalThis.addEventListener("unhandledrejection", onRejection);
  return () => globalThis.removeEventListener("unhandledrejection", onRejection);
}
