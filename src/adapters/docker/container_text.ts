/** The one way from a container's output into a message. */
import { MAX_HOOK_OUTPUT } from "../../model/bounded_reports.ts";
import type { Hook } from "../../model/container_settings.ts";
import { secretValues, shownText } from "../../model/container_text.ts";
import type { Inspection } from "./inspection.ts";
import { isSecretFile } from "./task_files.ts";

const MAX_CHARS = 200;
/** The engine wraps the cause in several prefixes, so its errors are long. */
const MAX_ERROR_CHARS = 1_000;
/** The layers between the engine and the cause of a refused start, which tell a person nothing. */
const RUNTIME_LAYERS =
  /^failed to create (?:task for container|shim task): .*?unable to start container process: (?:error during container init: )?/;

/** @param more further secret values */
export function textFrom(
  { Config: { Env, Labels }, Mounts }: Inspection,
  output: string,
  { keep = "end", maxChars = MAX_CHARS, more = [], hasLines = false }: {
    readonly keep?: "start" | "end";
    readonly maxChars?: number;
    readonly more?: readonly string[];
    readonly hasLines?: boolean;
  } = {},
): string {
  try {
    // These files are in memory, and they outlast the agent and the managers.
    const files = (Mounts ?? []).flatMap(({ Source = "" }) =>
      isSecretFile(Source) ? Deno.readTextFileSync(Source) : []
    );
    const secrets = [...secretValues(Env ?? [], Labels ?? undefined), ...files, ...more];
    return shownText(output.trim(), secrets, { maxChars, keep, hasLines });
  } catch {
    // Without the secrets, no part of the output is known to be harmless.
    return "";
  }
}

/** What a hook has printed, for a task's status. */
export const hookText = (
  container: Inspection,
  output: string,
  { environment = {} }: Hook,
): string =>
  textFrom(container, output, {
    ...{ maxChars: MAX_HOOK_OUTPUT, hasLines: true },
    more: Object.values(environment),
  });

export function unhealthySentence(container: Inspection): string {
  const output = container.State.Health?.Log?.at(-1)?.Output ?? "";
  const text = textFrom(container, output, { keep: "start" });
  return `unhealthy container${text && `: ${text}`}`;
}

/**
 * An error of the engine can quote the container's command, variables and options. It cannot quote
 * the files of secrets, which the engine only mounts.
 */
export const engineSentence = (
  { Env, Labels }: Inspection["Config"],
  error: string,
): string =>
  shownText(error.replace(RUNTIME_LAYERS, ""), secretValues(Env ?? [], Labels ?? undefined), {
    maxChars: MAX_ERROR_CHARS,
    keep: "end",
  }) ||
  "the engine's error is hidden, because the container has too many secret variables";
