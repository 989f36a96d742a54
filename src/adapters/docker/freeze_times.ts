/**
 * Remembers when fleet has frozen containers. A health check fails if a freeze outlasts the
 * engine's patience, and such a failure says nothing about the app.
 */

/** A shorter freeze fails no check. */
const SHORTEST_MS = 1_000;
const MAX_FREEZES_EACH = 32;
const MAX_CONTAINERS = 1_000;

/** On the wall clock, like the engine's log of checks. */
interface Span {
  readonly startMs: number;
  endMs: number;
}

/** By container id. The container with the oldest freeze comes first. */
const freezes = new Map<string, Span[]>();

/** Records that a freeze begins. Call the result at its end. */
export function noteFreeze(id: string, now: () => number = Date.now): () => void {
  const span = { startMs: now(), endMs: Infinity };
  const spans = [...(freezes.get(id) ?? []), span].slice(-MAX_FREEZES_EACH);
  freezes.delete(id);
  freezes.set(id, spans);
  if (freezes.size > MAX_CONTAINERS) freezes.delete(freezes.keys().next().value!);
  return () => {
    span.endMs = now();
    if (span.endMs - span.startMs < SHORTEST_MS) spans.pop();
  };
}

/** Whether one freeze of the container took at least half of this time. */
export function wasMostlyFrozen(id: string, startMs: number, endMs: number): boolean {
  return (freezes.get(id) ?? []).some((span) => {
    const frozenMs = Math.min(endMs, span.endMs) - Math.max(startMs, span.startMs);
    return frozenMs >= (endMs - startMs) / 2;
  });
}
