/**
 * Records traces. A trace shows all the work, across processes, that one request caused. The trace
 * context is plain text (`traceparent` of W3C Trace Context), so requests and stored objects can
 * contain it.
 */
export interface Tracer {
  start(name: string, options?: SpanOptions): Span;
  /** Runs `run` with `span` as the current span, asynchronous work included. */
  within<T>(span: Span, run: () => T): T;
  /** The context of the current span. */
  current(): string | undefined;
}

/**
 * Attributes of a span. Never put secrets here. Do not record any value from an object's spec,
 * except names such as a service's name.
 */
export type SpanAttributes = Readonly<Record<string, string | number | boolean>>;

export interface SpanOptions {
  /**
   * Context of the parent span. If it is missing or {@link isTraceContext} rejects it, the span
   * begins a new trace.
   */
  readonly parent?: string | undefined;
  /** `server` for the handling of a request; the default is `internal`. */
  readonly kind?: "server" | "internal";
  readonly attributes?: SpanAttributes;
  /** Milliseconds since 1970; the default is now. */
  readonly startMs?: number;
}

/** A piece of work. It is reported when it ends. */
export interface Span {
  /** The context to pass on, so that other processes continue this trace. */
  readonly context: string;
  set(attributes: SpanAttributes): void;
  /** Ends the span, with its error if it failed. */
  end(error?: unknown): void;
}

const TRACE_CONTEXT = /^00-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}$/;

/** Whether `text` is a `traceparent` of version 00 (W3C Trace Context, section 3.2). */
export function isTraceContext(text: unknown): text is string {
  return typeof text === "string" && TRACE_CONTEXT.test(text);
}

/** Runs `run` inside a span; without a tracer, just runs it. */
export async function traced<T>(
  tracer: Tracer | undefined,
  name: string,
  options: SpanOptions,
  run: (span: Span | undefined) => Promise<T>,
): Promise<T> {
  if (!tracer) return await run(undefined);
  const span = tracer.start(name, options);
  try {
    const result = await tracer.within(span, () => run(span));
    span.end();
    return result;
  } catch (error) {
    span.end(error);
    throw error;
  }
}
