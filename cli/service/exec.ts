import { FleetError } from "@/src/base/errors.ts";
import type { ApiService } from "@/src/client/api_types.ts";
import { type ApiClient, ApiError, parseHost } from "@/src/client/client.ts";
import type { CliEnvironment } from "../environment.ts";
import { segment } from "@/src/client/query.ts";
import { followsCompose } from "@/src/model/stacks/compose_labels.ts";
import {
  readDockerConfig,
  textOf,
} from "@/src/features/stacks/docker_config/docker_config.client.ts";
import { fullName } from "../everyday/short_names.ts";
import { EXIT } from "../exit_codes.ts";
import type { FlagsOf, FleetCommand } from "../fleet_command.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { passStreams } from "./streams.ts";
import { chooseTask } from "./task_choice.ts";
import { AGAIN, poll } from "../poll.ts";

/**
 * After the connection closes, the exit code is polled for up to two seconds. If the command is
 * still running by then, the connection did not close normally but was lost.
 */
const EXIT_LOOKS = 20;
const EXIT_WAIT_MS = 100;
/** A backup or a copy seldom freezes a container for longer. */
const FREEZE_WAIT_MS = 40_000;
const FREEZE_POLL_MS = 500;

export const addExecFlags = <F>(command: FleetCommand<F>) =>
  command.list("-e, --env <variable>", "Set a variable (NAME=value)")
    .value("-u, --user <user>", "Run as this user or UID (format: <name|uid>[:<group|gid>])")
    .value("-w, --workdir <folder>", "Folder in the container to run in");

export const verb = defineVerb({
  define: (command) =>
    addExecFlags(
      command.usage("[options] SERVICE|TASK [--] COMMAND [ARG...]").endFlagsAfterFirstArgument()
        .argument(
          "<service>",
          "Service (web), slot (web.2), node (web.HOSTNAME), or task name or id",
        )
        .argument("[command...]", "Command and its arguments")
        .flag(
          "-i, --interactive",
          "Pass standard input to the command (default for a pipe to a service of fleet up)",
        )
        .flag("-t, --tty", "Give the command a terminal")
        .flag("-T, --no-tty", "Pass standard input without a terminal, as Docker Compose does"),
    ).examples("fleet exec web.2 -- cat /etc/hosts", "fleet exec -it web sh"),
  /** Resolves to the command's own exit code. */
  async run(context, [name = "", ...words], flags) {
    const { client, env, warn } = context;
    const command = words[0] === "--" ? words.slice(1) : words;
    if (command.length === 0) throw new FleetError("invalid", "name the command to run");
    const tty = flags.tty === true && !flags.noTty;
    const asked = flags.interactive ?? flags.noTty;
    if (tty && asked && !env.stdin.isTTY) {
      throw new FleetError("invalid", "standard input is not a terminal: omit -t");
    }
    const services = await client.get<ApiService[]>("/services");
    const reference = await referenceOf(context, services, name);
    const { container, task } = await chooseTask(client, reference);
    const isPiped = asked === undefined && env.stdin.isPiped();
    const labels = services.find(({ ID }) => ID === task.ServiceID)?.Spec.Labels;
    const interactive = asked ?? (isPiped && !tty && followsCompose(labels));
    if (isPiped) {
      // Either choice can surprise: a dump must arrive, and a `while read` loop must keep its input.
      warn(
        interactive
          ? "Passing standard input to the command: add -i to confirm, or </dev/null to keep it"
          : "WARNING: standard input does not reach the command: add -i, or </dev/null",
      );
    }
    return await execIn(context, { container, reference, command }, { ...flags, tty, interactive });
  },
});

/** Takes a service of this folder's project too, also with a slot or a node after its name. */
async function referenceOf(context: VerbContext, services: readonly ApiService[], name: string) {
  const whole = await fullName(context, services, name);
  const dot = name.indexOf(".");
  if (whole !== name || dot < 1 || services.some(({ Spec }) => Spec.Name === name)) return whole;
  return await fullName(context, services, name.slice(0, dot)) + name.slice(dot);
}

/** Runs a command in a container of any node, and returns its exit code. */
export async function execIn(
  context: VerbContext,
  { container, reference, command }: {
    readonly container: string;
    /** What messages call the container. */
    readonly reference: string;
    readonly command: readonly string[];
  },
  flags: FlagsOf<typeof addExecFlags> & {
    readonly tty: boolean;
    readonly interactive: boolean;
    readonly detach?: boolean;
    readonly privileged?: boolean;
  },
): Promise<number> {
  const { client, env } = context;
  const { tty, interactive: input, detach = false } = flags;
  const size = tty ? env.stdout.size() : undefined;
  const consoleSize = size ? { ConsoleSize: [size.rows, size.columns] } : {};
  const DetachKeys = tty && textOf(await readDockerConfig(env), "detachKeys");
  const { Id } = await createExec(context, container, reference, {
    Cmd: command,
    Tty: tty,
    AttachStdin: input,
    AttachStdout: !detach,
    AttachStderr: !detach,
    ...(flags.privileged ? { Privileged: true } : {}),
    ...consoleSize,
    ...(DetachKeys ? { DetachKeys } : {}),
    ...(flags.env ? { Env: flags.env } : {}),
    ...(flags.user === undefined ? {} : { User: flags.user }),
    ...(flags.workdir === undefined ? {} : { WorkingDir: flags.workdir }),
  });
  const path = `/exec/${segment(Id)}`;
  if (detach) {
    await client.post(`${path}/start`, { body: { Detach: true, Tty: false } });
    return EXIT.ok;
  }
  const upgraded = await client.upgradeConnection(`${path}/start`, {
    Detach: false,
    Tty: tty,
    ...consoleSize,
  });
  try {
    await passStreams(context, upgraded, { tty, input, resizePath: `${path}/resize` });
  } catch (error) {
    // Unread input turns the end of the connection into a reset, as when psql stops at an error.
    if (!input || (error as Error).name !== "ConnectionReset") throw error;
    // A unix socket delivers all output before its reset. TCP may not.
    if (parseHost(client.host).socket === undefined) {
      context.warn(`${reference} has not read all input, and its output may be incomplete`);
      return await exitCode(client, env, path, reference) || EXIT.failed;
    }
  }
  return await exitCode(client, env, path, reference);
}

/** Waits for a paused container, so that a nightly dump survives fleet's nightly backup. */
function createExec(
  { client, env, warn }: VerbContext,
  container: string,
  reference: string,
  body: object,
): Promise<{ Id: string }> {
  return poll(env, { everyMs: FREEZE_POLL_MS }, async (polls) => {
    try {
      return await client.post<{ Id: string }>(`/containers/${segment(container)}/exec`, { body });
    } catch (error) {
      // Only the engine's wording tells a paused container from a stopped one.
      const isPaused = error instanceof ApiError && error.message.includes(" is paused");
      if (!isPaused || polls * FREEZE_POLL_MS >= FREEZE_WAIT_MS) throw error;
    }
    if (polls === 0) {
      const seconds = FREEZE_WAIT_MS / 1000;
      warn(`${reference} is paused, perhaps for a backup or a copy: waiting up to ${seconds} s`);
    }
    return AGAIN;
  });
}

/** The command's exit code. The engine may report it a moment after the streams end. */
function exitCode(
  client: ApiClient,
  env: CliEnvironment,
  path: string,
  reference: string,
): Promise<number> {
  return poll(env, { everyMs: EXIT_WAIT_MS }, async (polls) => {
    if (polls >= EXIT_LOOKS) {
      throw new FleetError(
        "unavailable",
        `the connection to ${reference} ended before the command`,
      );
    }
    const { ExitCode, Running } = await client.get<
      { ExitCode?: number | null; Running?: boolean }
    >(`${path}/json`);
    return !Running && typeof ExitCode === "number" ? ExitCode : AGAIN;
  });
}
