/** Runs the commands that labels ask for before and after a backup, such as a database dump. */
import { pause } from "@/src/base/abortable.ts";
import { FleetError } from "@/src/base/errors.ts";
import { shellWords } from "@/src/base/shell_words.ts";
import { type CommandMoment, commandsAt, type ContainerCommand } from "../backup_labels.model.ts";
import { listAmong } from "@/src/adapters/docker/container_lists.ts";
import { type EngineApi, engineGet } from "@/src/adapters/docker/engine.ts";
import { EngineError } from "@/src/adapters/docker/engine_error.ts";
import type { Inspection } from "@/src/adapters/docker/inspection.ts";
import { failureOf } from "@/src/adapters/docker/run_in_container.ts";

const SERVICE_NAME = "com.docker.swarm.service.name";
const MAX_COMMAND_MS = 4 * 60 * 60_000;
/** How often a command is started, if the engine refuses it. */
const MAX_STARTS = 3;
const THAW_POLL_MS = 200;

/** The node on which the commands run. */
export interface CommandHost {
  readonly engine: EngineApi;
  /** The ids of the paused containers that fleet has not frozen. */
  pausedByPeople(signal: AbortSignal): Promise<string[]>;
}

type Labels = Readonly<Record<string, string>>;

export interface CommandLabels {
  /** Labels of services, by the service's name. A container's own labels take precedence. */
  readonly services: Readonly<Record<string, Labels>>;
  /** If set, docker-volume-backup's commands run only in containers with this `exec-label`. */
  readonly execLabel?: string | undefined;
}

/**
 * Runs the hook commands for one stage of a backup (`moment`) in each of the containers `ids`.
 * The commands come from container and service labels. Returns how many commands ran.
 * @throws FleetError conflict if a command fails; the message includes the tail of its output
 */
export async function runCommands(
  host: CommandHost,
  ids: readonly string[],
  moment: CommandMoment,
  { services, execLabel }: CommandLabels,
  signal: AbortSignal,
): Promise<number> {
  const containers = await listAmong(host.engine, new Set(ids), { all: false }, signal);
  let count = 0;
  for (const { Id, Names = [], Labels } of containers) {
    const labels = { ...services[Labels?.[SERVICE_NAME] ?? ""], ...Labels };
    for (const command of commandsAt(moment, labels, execLabel)) {
      await runIn(host, { id: Id, name: Names[0]?.slice(1) ?? Id }, command, signal);
      count++;
    }
  }
  return count;
}

async function runIn(
  host: CommandHost,
  { id, name }: { readonly id: string; readonly name: string },
  { line, shell, user }: ContainerCommand,
  caller: AbortSignal,
): Promise<void> {
  const signal = AbortSignal.any([caller, AbortSignal.timeout(MAX_COMMAND_MS)]);
  const words = shellWords(line);
  const command = { command: shell ? ["sh", "-c", line] : words, user };
  const run = () => failureOf(host.engine, id, command, signal);
  const failure = await betweenFreezes(host, id, run, signal);
  if (!failure) return;
  const { code, output } = failure;
  // Leave out the arguments: they can contain a password.
  const ended = `the command "${words[0] ?? ""}" in container ${name} ended with code ${code}`;
  throw new FleetError("conflict", output ? `${ended}: ${output}` : ended);
}

/**
 * The engine refuses to start a command in a paused container. A standby copy can pause the
 * container at any time of a backup, so such a command starts again after the thaw.
 */
async function betweenFreezes<T>(
  host: CommandHost,
  id: string,
  run: () => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  for (let start = 1;; start++) {
    try {
      return await run();
    } catch (error) {
      const isRefused = error instanceof EngineError && error.status === 409;
      if (!isRefused || start === MAX_STARTS) throw error;
    }
    while (await isPausedByFleet(host, id, signal)) await pause(THAW_POLL_MS, signal);
  }
}

async function isPausedByFleet(
  host: CommandHost,
  id: string,
  signal: AbortSignal,
): Promise<boolean> {
  const { State } = await engineGet<Inspection>(host.engine, `/containers/${id}/json`, signal);
  return State.Status === "paused" && !(await host.pausedByPeople(signal)).includes(id);
}
