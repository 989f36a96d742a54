import type { Component } from "preact";

/** Maximum number of deferred components drawn per batch. */
const AT_ONCE = 6;
/** If nothing else is drawn for this long, a timer draws the next batch. */
const PAUSE_MS = 250;

/** Queue of off-screen components that need a redraw, oldest first. */
const waiting = new Set<Component>();
let timer: ReturnType<typeof setInterval> | undefined;
let drawnAt = 0;

/** Queues a redraw of an off-screen component. */
export function drawLater(component: Component): void {
  waiting.add(component);
  timer ??= setInterval(drawAfterPause, PAUSE_MS);
}

/** Draws a component at once if {@link drawLater} has queued it. */
export function drawNow(component: Component): void {
  if (waiting.delete(component)) component.forceUpdate();
}

export function stopWaiting(component: Component): void {
  waiting.delete(component);
}

/**
 * Draws the next batch of queued components. Call this whenever something else is being drawn,
 * because drawing both in one frame is cheaper than using two frames.
 */
export function drawSome(): void {
  drawnAt = performance.now();
  for (const component of [...waiting].slice(0, AT_ONCE)) drawNow(component);
}

function drawAfterPause(): void {
  if (waiting.size === 0) {
    clearInterval(timer);
    timer = undefined;
  } else if (performance.now() - drawnAt >= PAUSE_MS) drawSome();
}
