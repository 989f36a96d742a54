import { pause } from "../../base/abortable.ts";
import { FleetError } from "../../base/errors.ts";
import { type EngineApi, engineGet, engineJson } from "./engine.ts";
import type { Hook } from "../../model/containers/container_settings.ts";
import { textFrom } from "./container_text.ts";
import type { Inspection } from "./inspection.ts";
import { sampling } from "../host/progress.ts";
import { workSampler } from "../host/process_work.ts";

const MAX_OUTPUT_CHARS = 8_192;
const MAX_SHOWN_CHARS = 300;
const EXIT_LOOKS = 50;
const EXIT_WAIT_MS = 100;

type Command = Omit<Hook, "user"> & { readonly user?: string | undefined };

/**
 * Like {@link runInContainer}, for the commands of people. Returns nothing if the command has
 * succeeded. Its `output` can be shown.
 * @param say also gets the output of a success, which can have secrets
 */
export async function failureOf(
  engine: EngineApi,
  container: string,
  command: Command,
  signal: AbortSignal,
  say?: (container: Inspection, output: string) => void,
): Promise<{ readonly code: number; readonly output: string } | undefined> {
  const { code, output } = await runInContainer(engine, container, command, signal);
  if (code === 0 && !(say && output)) return undefined;
  const found = await engineGet<Inspection>(engine, `/containers/${container}/json`, signal)
    .catch(() => undefined);
  if (found) say?.(found, output);
  if (code === 0) return undefined;
  const more = Object.values(command.environment ?? {});
  return {
    code,
    output: found ? textFrom(found, output, { maxChars: MAX_SHOWN_CHARS, more }) : "",
  };
}

/**
 * Runs a command in a container and waits until it has ended. Returns the exit code and the last
 * part of the output, which can have secrets.
 * @throws FleetError unavailable if the engine does not report the exit code
 */
export async function runInContainer(
  engine: EngineApi,
  container: string,
  { command, user, privileged, working_dir, environment }: Command,
  signal: AbortSignal,
): Promise<{ readonly code: number; readonly output: string }> {
  const body = {
    AttachStdout: true,
    AttachStderr: true,
    Cmd: command,
    ...(user === undefined ? {} : { User: user }),
    ...(privileged ? { Privileged: true } : {}),
    ...(working_dir ? { WorkingDir: working_dir } : {}),
    ...(environment ? { Env: Object.entries(environment).map((pair) => pair.join("=")) } : {}),
  };
  const { Id } = await engineJson<{ Id: string }>(engine, "POST", `/containers/${container}/exec`, {
    body,
    signal,
  });
  const start = { body: { Detach: false, Tty: false }, signal };
  let sampler: (() => Promise<boolean>) | undefined;
  const hasWorked = async () => {
    sampler ??= await engineGet<{ Pid: number }>(engine, `/exec/${Id}/json`, signal).then((
      { Pid },
    ) => Pid > 0 ? workSampler(Pid) : undefined);
    return await sampler?.() ?? false;
  };
  const output = await sampling(
    hasWorked,
    lastWords(await engine.request("POST", `/exec/${Id}/start`, start)),
  );
  return { code: await exitCode(engine, Id, signal), output };
}

/**
 * Polls for the exit code, which the engine may report only a moment after the output has ended.
 */
async function exitCode(engine: EngineApi, exec: string, signal: AbortSignal): Promise<number> {
  for (let look = 1; look <= EXIT_LOOKS; look++) {
    const { ExitCode, Running } = await engineGet<
      { readonly ExitCode?: number | null; readonly Running?: boolean }
    >(engine, `/exec/${exec}/json`, signal);
    if (!Running && typeof ExitCode === "number") return ExitCode;
    await pause(EXIT_WAIT_MS, signal);
    signal.throwIfAborted();
  }
  throw new FleetError("unavailable", "the engine does not report how a command ended");
}

/**
 * Returns the end of a command's output, without the 8-byte header that the engine puts before each
 * chunk.
 */
export async function lastWords(response: Response): Promise<string> {
  let text = "";
  const decoder = new TextDecoder();
  for await (const bytes of response.body ?? []) {
    text += decoder.decode(bytes, { stream: true });
    // Strip the headers before truncating, because truncation could cut a header in half.
    // deno-lint-ignore no-control-regex
    text = text.replace(/[\x00-\x02]\x00{3}[^]{4}/g, "").slice(-MAX_OUTPUT_CHARS);
  }
  return text.trim();
}
