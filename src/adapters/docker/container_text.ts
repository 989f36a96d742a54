/** The one way from a container's output into a message. */
import { MAX_HOOK_OUTPUT } from "../../model/calls/bounded_reports.ts";
import type { Hook } from "../../model/containers/container_settings.ts";
import type { ContainerSpec } from "../../model/containers/container_spec.ts";
import { secretValues, secretWords, shownText } from "../../model/containers/container_text.ts";
import type { Inspection } from "./inspection.ts";
import { LABEL } from "./labels.ts";
import { labelEntries } from "../../model/containers/bind_settings.ts";
import { healthCheckLines, lastWholeLines } from "../../model/containers/output_lines.ts";

const MAX_CHARS = 200;
/** The engine keeps this much of a health check's output. */
const MAX_HEALTH_OUTPUT = 4_096;
/** The engine wraps the cause in several prefixes, so its errors are long. */
const MAX_ERROR_CHARS = 1_000;
/** The layers between the engine and the cause of a refused start, which tell a person nothing. */
const RUNTIME_LAYERS =
  /^failed to create (?:task for container|shim task): .*?unable to start container process: (?:error during container init: )?/;

/** A JSON object with the original of each secret that is mounted in place, by the path of its copy. */
const SECRET_FILES_LABEL = "io.fleet.secret-files";
const MAX_SECRET_BYTES = 1024 * 1024;

/** Whether `task_files.ts` has written a secret to this path. */
const isSecretFile = (path: string): boolean => /\/\w{25}\/secret-\w{25}-\d+$/.test(path);

export function secretFilesLabel(
  files: readonly { readonly source: string; readonly copy?: string }[],
): Record<string, string> {
  const all = files.flatMap(({ source, copy = "" }) => isSecretFile(copy) ? [[copy, source]] : []);
  return all.length > 0 ? { [SECRET_FILES_LABEL]: JSON.stringify(Object.fromEntries(all)) } : {};
}

/** The copies are in memory, and outlast the agent. A program may know an original's old text. */
function secretTexts({ Config: { Labels }, Mounts }: Inspection): string[] {
  const sources = (Mounts ?? []).map(({ Source = "" }) => Source);
  // An image can have the label too, so it counts only for the container's own files.
  const inPlace = [...labelEntries(Labels ?? {}, SECRET_FILES_LABEL) ?? []].filter((
    [copy, source],
  ) =>
    sources.includes(source) && isSecretFile(copy) && copy.includes(`/${Labels![LABEL.taskId]}/`)
  );
  return [...sources.filter(isSecretFile), ...inPlace.flat()].map((path) => {
    const { isFile, size } = Deno.statSync(path);
    if (!isFile || size > MAX_SECRET_BYTES) throw new Error(`${path} is no secret's file`);
    return Deno.readTextFileSync(path);
  });
}

function secretsOf({ Env, Labels, Entrypoint, Cmd, Healthcheck }: Inspection["Config"]): string[] {
  const commands = [...Entrypoint ?? [], ...Cmd ?? [], ...Healthcheck?.Test ?? []];
  return [...secretValues(Env ?? [], Labels ?? undefined), ...secretWords(commands)];
}

/** @param more further secret values */
export function textFrom(
  container: Inspection,
  output: string,
  { maxChars = MAX_CHARS, more = [], hasLines = false }: {
    readonly maxChars?: number;
    readonly more?: readonly string[];
    readonly hasLines?: boolean;
  } = {},
): string {
  try {
    const files = secretTexts(container);
    const secrets = [...secretsOf(container.Config), ...files, ...more];
    return shownText(output.trim(), secrets, { maxChars, hasLines });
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
  const shown = textFrom(container, output, { maxChars: MAX_HEALTH_OUTPUT, hasLines: true });
  const lines = healthCheckLines(shown).map((line) => line.trim().replace(/\s+/g, " "));
  const text = lastWholeLines(lines, MAX_CHARS).join(" ");
  return `unhealthy container${text && `: ${text}`}`;
}

/**
 * An error of the engine can quote the container's command, variables and options. It cannot quote
 * the files of secrets, which the engine only mounts.
 */
export const engineSentence = (config: Inspection["Config"], error: string): string =>
  shownText(error.replace(RUNTIME_LAYERS, ""), secretsOf(config), {
    maxChars: MAX_ERROR_CHARS,
  }) ||
  "the engine's error is hidden, because the container has too many secret variables";

/** Like {@link engineSentence}, for a task whose container may not exist yet. */
export const refusalSentence = (spec: ContainerSpec, error: string): string =>
  engineSentence({ ...spec, Entrypoint: spec.Command ?? null, Cmd: spec.Args ?? null }, error);
