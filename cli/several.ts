import { FleetError, messageOf } from "@/src/base/errors.ts";
import { EXIT, InterruptedError } from "./exit_codes.ts";
import { ApiError, ConnectError } from "@/src/client/client.ts";
import type { InspectFlags } from "./list_flags.ts";
import type { VerbContext } from "./verb.ts";

/**
 * Runs an action for each name or id in `references`, and prints the reference if the action
 * succeeds. Failures are printed at the end and set the exit code to 1. An unreachable agent ends
 * the loop at once.
 */
export async function forEachReference(
  context: VerbContext,
  references: readonly string[],
  act: (reference: string) => Promise<void>,
): Promise<number> {
  const failures: string[] = [];
  for (const reference of new Set(references)) {
    try {
      await act(reference);
      context.print(reference);
    } catch (error) {
      if (error instanceof ConnectError) throw error;
      failures.push(errorLine(error));
    }
  }
  for (const failure of failures) context.warn(failure);
  return failures.length > 0 ? EXIT.failed : EXIT.ok;
}

/**
 * Fetches the object for each name or id. Prints the objects that were found, and an error for each
 * failed lookup.
 */
export async function inspectEach<T>(
  context: VerbContext,
  references: readonly string[],
  flags: InspectFlags,
  get: (reference: string) => Promise<T>,
  pretty?: (object: T) => string | Promise<string>,
): Promise<number> {
  if (flags.pretty && flags.format) {
    throw new FleetError("invalid", "--pretty and --format cannot be combined");
  }
  const found: T[] = [];
  const failures: string[] = [];
  for (const reference of references) {
    try {
      found.push(await get(reference));
    } catch (error) {
      if (error instanceof ConnectError) throw error;
      failures.push(errorLine(error));
    }
  }
  if (flags.pretty && pretty) {
    const blocks: string[] = [];
    for (const object of found) blocks.push(await pretty(object));
    context.env.stdout.write(blocks.join("\n"));
  } else {
    const { renderInspect } = await import("./render/inspect.ts");
    context.env.stdout.write(renderInspect(found, flags.format));
  }
  for (const failure of failures) context.warn(failure);
  return failures.length > 0 ? EXIT.failed : EXIT.ok;
}

/** The error as the CLI prints it on standard error. */
export function errorLine(error: unknown): string {
  return error instanceof ApiError
    ? `Error response from daemon: ${error.message}`
    : `error: ${messageOf(error)}`;
}

/** Prints the failure of one of several jobs. After Ctrl-C, it throws, so that no other starts. */
export function warnOfFailure({ warn }: Pick<VerbContext, "warn">, error: unknown): void {
  if (error instanceof InterruptedError) throw error;
  warn(errorLine(error));
}
