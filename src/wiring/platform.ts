import { FleetError } from "../base/errors.ts";

const NAMES: Readonly<Record<string, string>> = { darwin: "macOS", windows: "Windows" };

/**
 * Throws on any system except Linux, because agents and labs need features that only Linux has.
 * `what` names, for the error message, the part of fleet that cannot run.
 */
export function requireLinux(what: string, os: string = Deno.build.os): void {
  if (os === "linux") return;
  throw new FleetError(
    "unimplemented",
    `${what} needs Linux, and on ${NAMES[os] ?? os} fleet is the client only: ` +
      "point it at a cluster with --host or fleet context create",
  );
}

/** The signals that ask a program to end on this system. */
export function endingSignals(os: string = Deno.build.os): readonly Deno.Signal[] {
  return os === "windows" ? ["SIGINT", "SIGBREAK"] : ["SIGINT", "SIGTERM"];
}

let hasHandledSignal = false;

/** Whether this process has outlived a signal, because of {@link onInterrupt}. */
export const wasInterrupted = (): boolean => hasHandledSignal;

/** Calls `handler` on each of the {@link endingSignals}, until the returned function is called. */
export function onInterrupt(
  handler: () => void,
  { hangUp = false }: { readonly hangUp?: boolean } = {},
): () => void {
  const signals = [...endingSignals()];
  if (hangUp && Deno.build.os !== "windows") signals.push("SIGHUP");
  const listener = (): void => {
    hasHandledSignal = true;
    handler();
  };
  for (const signal of signals) Deno.addSignalListener(signal, listener);
  return () => {
    for (const signal of signals) Deno.removeSignalListener(signal, listener);
  };
}
