import { Command, type Help, InvalidArgumentError, Option } from "commander";
import { messageOf } from "@/src/base/errors.ts";

type Parse<T> = (text: string) => T;

/** The name of a flag's value: `dryRun` for `-n, --dry-run <word>`. */
type NameOf<S> = S extends `${infer Flags} <${string}` ? NameOf<Flags>
  : S extends `${string}--${infer Long}` ? NameOf<Long>
  : S extends `${infer Word}-${infer Rest}` ? `${Word}${Capitalize<NameOf<Rest>>}`
  : S;

/** A command with the flags `F`, and the flag `S` with a value of type `T`. */
type With<F, S, T> = FleetCommand<F & { readonly [Name in NameOf<S> & string]?: NoInfer<T> }>;

/** The parsed values of the flags that a function adds. Flags that were not given are absent. */
export type FlagsOf<Add> = Add extends (...args: never) => FleetCommand<infer F> ? F : never;

/**
 * A Commander command that follows the flag conventions of Docker's client: booleans accept
 * `--flag=false`, short flags accept `-x=value`, `--no-…` is an ordinary flag, and repeating a flag
 * builds a list. `F` collects the types of the parsed flags along a chain of calls.
 */
export class FleetCommand<out F = unknown> extends Command {
  #endsAtArgument = false;
  /** Which flags may directly follow the first argument: none, this command's own, or all. */
  #flagsAfterArgument: "none" | "own" | "all" = "none";
  #isForeign: (word: string, next: string) => boolean = () => false;
  /** The allowed values of each flag that accepts only a fixed set of values. */
  readonly words = new Map<string, readonly string[]>();

  /**
   * True if flag parsing stops at the first argument, because the remaining words form a command to
   * run in a container or on another machine.
   */
  get endsAtArgument(): boolean {
    return this.#endsAtArgument;
  }

  /** Leaves second names out of the help, such as `list` for `ls`. */
  override createHelp(): Help {
    const help = super.createHelp();
    const { subcommandTerm, commandUsage } = help;
    const withoutAlias = (text: string, command: Command) =>
      text.replace(`${command.name()}|${command.alias()}`, command.name());
    help.subcommandTerm = (command) => withoutAlias(subcommandTerm.call(help, command), command);
    help.commandUsage = (command) => withoutAlias(commandUsage.call(help, command), command);
    return help;
  }

  override createCommand(name?: string): FleetCommand {
    return new FleetCommand(name);
  }

  /** Adds a boolean flag. Its value is undefined if the flag is not given. */
  flag<S extends string>(flags: S, help: string): With<F, S, boolean> {
    return this.addOption(plain(new Option(flags, help))) as never;
  }

  /**
   * Adds a flag that takes one value. If the flag is repeated, the last value wins. If `parse`
   * throws, the error message shown to the user names the flag.
   */
  value<S extends string, T = string>(flags: S, help: string, parse?: Parse<T>): With<F, S, T> {
    const option = plain(new Option(flags, help));
    if (parse) option.argParser((text) => guarded(parse, text));
    if (parse && "words" in parse) this.words.set(option.long ?? flags, parse.words as string[]);
    return this.addOption(option) as never;
  }

  /** Accepts a second name of the flag that was added last, and leaves it out of the help. */
  alsoNamed(flags: string): this {
    const present = this.options.at(-1)!;
    const option = plain(new Option(flags, present.description)).hideHelp();
    if (present.parseArg) option.argParser(present.parseArg);
    option.attributeName = () => present.attributeName();
    return this.addOption(option);
  }

  /** Accepts flags of another program that make no difference here, and hides them. */
  ignored(...flags: string[]): this {
    for (const each of flags) this.addOption(plain(new Option(each)).hideHelp());
    return this;
  }

  /** Refuses a flag of another program with a sentence that names the way out, and hides it. */
  refused(flags: string, reason: string): this {
    const option = plain(new Option(flags)).hideHelp();
    return this.addOption(option)
      .on(`option:${option.name()}`, () => this.error(`error: ${option.long} ${reason}`));
  }

  /** A flag that may be given several times. */
  list<S extends string, T = string>(
    flags: S,
    help: string,
    parse?: Parse<T>,
  ): With<F, S, readonly T[]> {
    const option = plain(new Option(flags, help));
    option.argParser((text, previous: unknown) => {
      const value = parse ? guarded(parse, text) : text;
      return [...(previous as unknown[] | undefined ?? []), value];
    });
    return this.addOption(option) as never;
  }

  /** Adds example shell commands to the end of the help text. */
  examples(...lines: string[]): this {
    return this.addHelpText("after", `\nExamples:\n${lines.map((line) => `  ${line}`).join("\n")}`);
  }

  /**
   * Stops parsing flags at the first argument: the other words are a command for a container or
   * another machine.
   */
  endFlagsAtFirstArgument(): this {
    this.#endsAtArgument = true;
    return this.passThroughOptions();
  }

  /**
   * Like {@link endFlagsAtFirstArgument}, but flags may also follow the first argument directly:
   * `NAME -it -- sh`.
   */
  endFlagsAfterFirstArgument(): this {
    this.#flagsAfterArgument = "all";
    return this.endFlagsAtFirstArgument();
  }

  /**
   * Like {@link endFlagsAfterFirstArgument}, but only this command's own flags may follow the first
   * argument. Any other word, or `--`, starts the container's command. In
   * `IMAGE -r NAME --maxmemory 1gb`, the container gets `--maxmemory 1gb`. `isForeign` can give a
   * word to the container although it looks like an own flag.
   */
  endFlagsAfterOwn(isForeign: (word: string, next: string) => boolean): this {
    this.#isForeign = isForeign;
    this.#flagsAfterArgument = "own";
    return this.endFlagsAtFirstArgument();
  }

  override parseOptions(argv: string[]): { operands: string[]; unknown: string[] } {
    const { args, off } = this.#normalise(
      this.#flagsAfterArgument === "none" ? argv : this.#flagsFirst(argv),
    );
    const result = super.parseOptions(args);
    for (const name of off) this.setOptionValueWithSource(name, false, "cli");
    const [, flag] = /^(-H|--host|-c|--context)(?:=|$)/.exec(result.unknown[0] ?? "") ?? [];
    if (flag !== undefined && this.commands.length === 0) {
      this.error(`error: ${flag} must come before the verb: fleet ${flag} … ${this.#words()} …`);
    }
    return result;
  }

  /** This command's path without `fleet`, such as `service ls`. */
  #words(): string {
    const above = this.parent as FleetCommand | null;
    return above?.parent ? `${above.#words()} ${this.name()}` : this.name();
  }

  /** Reorders `argv` so that flags given after the first argument come before it. */
  #flagsFirst(argv: readonly string[]): string[] {
    const afterFlags = (start: number, ownOnly: boolean) => {
      let i = start;
      while (i < argv.length && /^-(?!-?$)/.test(argv[i]!)) {
        if (ownOnly && (!this.#isOwn(argv[i]!) || this.#isForeign(argv[i]!, argv[i + 1] ?? ""))) {
          break;
        }
        i += this.#find(argv[i]!)?.required ? 2 : 1;
      }
      return Math.min(i, argv.length);
    };
    const first = afterFlags(0, false);
    if (first >= argv.length || argv[first] === "--") return [...argv];
    const end = afterFlags(first + 1, this.#flagsAfterArgument === "own");
    return [
      ...argv.slice(0, first),
      ...argv.slice(first + 1, end),
      argv[first]!,
      ...argv.slice(end),
    ];
  }

  /**
   * Whether a word is one of this command's flags, in any spelling: `-p=80:80`, `-p80:80`, `-dq`,
   * `--help`.
   */
  #isOwn(word: string): boolean {
    if (word === "-h" || word === "--help") return true;
    const [, name = word] = /^(--[^=]+|-[a-zA-Z])=/s.exec(word) ?? [];
    if (this.#find(name)) return true;
    return /^-[a-zA-Z]./.test(word) && this.#find(word.slice(0, 2))?.required === true;
  }

  /**
   * Splits each `--flag=value` into the separate words that commander expects. In the result, `off`
   * lists the boolean flags that the user has set to false.
   */
  #normalise(argv: string[]): { args: string[]; off: string[] } {
    const args: string[] = [];
    const off: string[] = [];
    for (let i = 0; i < argv.length; i++) {
      const arg = argv[i] ?? "";
      const isArgument = !arg.startsWith("-") || arg === "-";
      if (arg === "--" || (isArgument && (this.#endsAtArgument || this.commands.length > 0))) {
        args.push(...argv.slice(i));
        break;
      }
      const [, name, value] = /^(--[^=]+|-[a-zA-Z])=(.*)$/s.exec(arg) ?? [];
      const option = this.#find(name ?? arg);
      if (name === undefined || value === undefined || !option) {
        args.push(arg);
        // Copy the flag's value without parsing it, because the value may look like a flag.
        if (option?.required && i + 1 < argv.length) args.push(argv[++i] ?? "");
      } else if (option.required) {
        args.push(name, value);
      } else if (this.#isTrue(option, value)) {
        args.push(name);
      } else {
        off.push(option.attributeName());
      }
    }
    return { args, off };
  }

  #isTrue(option: Option, text: string): boolean {
    if (/^(1|t|true)$/i.test(text)) return true;
    if (/^(0|f|false)$/i.test(text)) return false;
    return this.error(`error: option '${option.flags}' must be true or false, not "${text}"`);
  }

  #find(name: string): Option | undefined {
    const exact = this.options.find(({ short, long }) => short === name || long === name);
    if (exact || !/^-[a-zA-Z]{2,}$/.test(name)) return exact;
    // Handle short flags that are combined in one word, as in `-itu root`. Only the last flag may
    // take a value.
    const letters = [...name.slice(1)].map((letter) =>
      this.options.find(({ short }) => short === `-${letter}`)
    );
    return letters.slice(0, -1).every((option) => option && !option.required)
      ? letters.at(-1)
      : undefined;
  }
}

/**
 * Keeps `--no-trunc` as a flag of its own; commander would treat it as the negation of `--trunc`.
 */
function plain(option: Option): Option {
  option.negate = false;
  return option;
}

function guarded<T>(parse: Parse<T>, text: string): T {
  try {
    return parse(text);
  } catch (error) {
    throw new InvalidArgumentError(messageOf(error));
  }
}
