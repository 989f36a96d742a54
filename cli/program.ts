import { CommanderError } from "commander";
import { messageOf } from "@/src/base/errors.ts";
import { ApiError, connect, DEFAULT_HOST, sshDestination } from "@/src/client/client.ts";
import { COMMANDS } from "./commands.ts";
import { chosenContext } from "./context/store.ts";
import type { CliEnvironment } from "./environment.ts";
import { EXIT, EXIT_CODES_HELP, exitCodeOf, InterruptedError } from "./exit_codes.ts";
import { FleetCommand } from "./fleet_command.ts";
import { clientTls } from "@/src/client/client_tls.ts";
import type { Entries, Verb, VerbContext } from "./verb.ts";
import { versionText } from "./version_text.ts";

/**
 * The warning shown when a response may be stale. This can happen because a manager still serves
 * reads after the managers have lost their quorum.
 */
const STALE =
  "WARNING: no majority of the managers answers: this is one manager's view and may be out of date";

function once(act: () => void): () => void {
  let done = false;
  return () => {
    if (done) return;
    done = true;
    act();
  };
}

/**
 * Parses `argv` (without the executable), runs the chosen verb, and resolves to the exit code.
 * After Ctrl-C, that is 130, whatever the verb has made of it.
 */
export async function runProgram(argv: readonly string[], env: CliEnvironment): Promise<number> {
  const code = await runVerb(argv, env).catch((error) => reportFailure(error, env));
  return env.wasInterrupted() ? EXIT.interrupted : code;
}

async function runVerb(argv: readonly string[], env: CliEnvironment): Promise<number> {
  let exitCode: number = EXIT.ok;
  const program = new FleetCommand("fleet");
  program
    .description("Run services on a cluster of Docker hosts.")
    .value("-H, --host <address>", `Agent to connect to (env FLEET_HOST, default ${DEFAULT_HOST})`)
    .value("-c, --context <name>", "Context to use (env FLEET_CONTEXT); see fleet context ls")
    .version(versionText(env.build), "-v, --version", "Print version and quit")
    .enablePositionalOptions()
    .exitOverride()
    .configureOutput({
      writeOut: (text) => env.stdout.write(text),
      writeErr: (text) => env.stderr.write(text),
      getOutHelpWidth: () => env.stdout.columns(),
      getErrHelpWidth: () => env.stderr.columns(),
      getOutHasColors: () => false,
      getErrHasColors: () => false,
    })
    .helpCommand(false)
    .addHelpText("after", `\n${EXIT_CODES_HELP}`);
  addEntries(program, COMMANDS, async (verb, command) => {
    const [, noun = ""] = commandPath(command).split(" ");
    const chosen = COMMANDS[noun]?.local ? undefined : await chosenContext(env, program.opts());
    const given = chosen?.host;
    const tunnel = await tunnelTo(given, env);
    const client = connect(
      tunnel ? `unix://${tunnel.socket}` : given || DEFAULT_HOST,
      await clientTls(given, env, chosen?.certPath),
      once(() => env.stderr.write(`${STALE}\n`)),
      // `fetch` keeps its connections, and each new one through a tunnel costs a round trip.
      tunnel && fetch,
      given || DEFAULT_HOST,
    );
    const context: VerbContext = {
      env,
      client,
      commands: COMMANDS,
      ...(COMMANDS[noun]?.group && { groupFlags: command.parent!.opts() }),
      ...(tunnel ? { via: sshDestination(given ?? "")! } : {}),
      print: (line) => env.stdout.write(`${line}\n`),
      warn: (line) => env.stderr.write(`${line}\n`),
    };
    try {
      exitCode = await verb.run(context, command.args, command.opts() as never) ?? EXIT.ok;
    } catch (error) {
      if (!(error instanceof InterruptedError)) throw error;
    } finally {
      client.close();
      tunnel?.close();
    }
  });
  try {
    const words = helpLast(COMMANDS, argv);
    if (!Object.hasOwn(COMMANDS, words[0] ?? "")) await addGuidance(program);
    await program.parseAsync(words, { from: "user" });
  } catch (error) {
    const code = reportFailure(error, env);
    return code && (COMMANDS[program.args[0] ?? ""]?.failsWith ?? code);
  }
  return exitCode;
}

/** Adds the top-level help, and the advice for an unknown command. A known command needs neither. */
async function addGuidance(program: FleetCommand): Promise<void> {
  const [{ topHelp }, { unknownCommandText }] = await Promise.all([
    import("./top_help.ts"),
    import("./guesses.ts"),
  ]);
  // The subcommands exist already, so they keep the usual help.
  program.configureHelp({ formatHelp: (_, help) => topHelp(program, help) });
  program.on("command:*", ([word]: [string]) => program.error(unknownCommandText(word, COMMANDS)));
}

/** Opens an SSH tunnel if `host` is `ssh://…`; undefined for other hosts. */
async function tunnelTo(host: string | undefined, env: CliEnvironment) {
  const destination = sshDestination(host ?? "");
  return destination === undefined ? undefined : await env.sshTunnel(destination);
}

/** Prints an error's message on standard error and returns its exit code. */
function reportFailure(error: unknown, env: CliEnvironment): number {
  // Commander has already written its own message.
  if (error instanceof CommanderError) {
    return error.exitCode === 0 ? EXIT.ok : EXIT.usage;
  }
  const prefix = error instanceof ApiError ? "Error response from daemon" : "error";
  env.stderr.write(`${prefix}: ${messageOf(error)}\n`);
  return exitCodeOf(error);
}

type Run = (verb: Verb<never>, command: FleetCommand) => Promise<void>;

/**
 * Adds one level of commands with their names and summaries. To keep start-up fast, the rest is
 * done on demand: the subcommands of a group such as `service` are added only when the group is
 * chosen, and a command's file is loaded only when the command is chosen.
 */
function addEntries(
  parent: FleetCommand,
  entries: Entries,
  run: Run,
  hasFlags = false,
): void {
  for (const [name, entry] of Object.entries(entries)) {
    const command = parent.command(name) as FleetCommand;
    command.summary(entry.summary).description(`${entry.summary}.`).helpCommand(false);
    if (entry.notes) command.addHelpText("after", `\n${entry.notes}`);
    if (entry.aliases) command.aliases([...entry.aliases]);
    if (entry.verbs) command.usage(entry.load ? "[options] [COMMAND]" : "COMMAND");
  }
  parent.hook("preSubcommand", async (_parent, chosen) => {
    const command = chosen as FleetCommand;
    const entry = entries[command.name()];
    // A verb would ignore the flags of its group: `ui --read-only enable`.
    if (parent.parent && !hasFlags && Object.keys(parent.opts()).length > 0) {
      parent.error(`error: flags must come after the verb: ${commandPath(command)} …`);
    }
    (await entry?.group?.())?.(command);
    if (entry?.verbs) addEntries(command, entry.verbs, run, entry.group !== undefined);
    if (entry?.verbs && !entry.group && !entry.load) {
      await checkVerb(command, entry.verbs, parent.args[1]);
    }
    const loaded = await entry?.load?.();
    if (!loaded) return;
    const path = commandPath(command);
    command.showHelpAfterError(`See "${path} --help".`);
    command.action(() => run(loaded.verb, command));
    loaded.verb.define(command);
  });
}

/** Ends with advice if the word after a group is none of its verbs. */
async function checkVerb(group: FleetCommand, verbs: Entries, word = "-"): Promise<void> {
  const isKnown = group.commands.some((verb) => [verb.name(), ...verb.aliases()].includes(word));
  if (isKnown || word.startsWith("-")) return;
  const { unknownVerbText } = await import("./guesses.ts");
  group.error(unknownVerbText(word, commandPath(group), verbs, COMMANDS));
}

function commandPath(command: FleetCommand): string {
  const parent = command.parent as FleetCommand | null;
  return parent ? `${commandPath(parent)} ${command.name()}` : command.name();
}

/**
 * Turns the word `help` into a trailing `--help` flag. The word may be the first argument, or
 * follow a command group such as `service`, as in `fleet service help create`.
 */
function helpLast(commands: Entries, argv: readonly string[]): string[] {
  const [first, second, ...rest] = argv;
  if (first === "help") return [...argv.slice(1), "--help"];
  if (second === "help" && first !== undefined && commands[first]?.verbs) {
    return [first, ...rest, "--help"];
  }
  return [...argv];
}
