/**
 * Remembers when fleet has frozen containers. A health check fails if a freeze outlasts the
 * engine's patience, and such a failure says nothing about the app. Nor does a pause that fleet
 * has asked the engine for.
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
/** The newest freeze of each container in `freezes`, however short it was. */
const newest = new Map<string, Span>();

/** Records that a freeze begins. Call the result at its end. */
export function noteFreeze(id: string, now: () => number = Date.now): () => void {
  const span = { startMs: now(), endMs: Infinity };
  const spans = [...(freezes.get(id) ?? []), span].slice(-MAX_FREEZES_EACH);
  freezes.delete(id);
  freezes.set(id, spans);
  newest.set(id, span);
  if (freezes.size > MAX_CONTAINERS) {
    const oldest = freezes.keys().next().value!;
    freezes.delete(oldest);
    newest.delete(oldest);
  }
  return () => {
    span.endMs = now();
    if (span.endMs - span.startMs < SHORTEST_MS) spans.pop();
  };
}

/** Returns a function that tells whether fleet has kept the container frozen at any time since now. */
export function watchFreezes(id: string): () => boolean {
  const before = newest.get(id);
  const wasFrozen = before?.endMs === Infinity;
  return () => wasFrozen || newest.get(id) !== before;
}

/** Whether one freeze of the container took at least half of this time. */
export function wasMostlyFrozen(id: string, startMs: number, endMs: number): boolean {
  return (freezes.get(id) ?? []).some((span) => {
    const frozenMs = Math.min(endMs, span.endMs) - Math.max(startMs, span.startMs);
    return frozenMs >= (endMs - startMs) / 2;
  });
}
