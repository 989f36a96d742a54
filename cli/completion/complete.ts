import type { Option } from "commander";
import { COMMANDS } from "../commands.ts";
import type { GroupFlags } from "../compose/group.ts";
import type { CliEnvironment } from "../environment.ts";
import { FleetCommand } from "../fleet_command.ts";
import type { Entry } from "../verb.ts";
import { type Candidate, type Chosen, kindOf, liveNames, projectServices } from "./names.ts";

/** Tells the shell to offer file names as well. */
const FILES = ":files";
const FILE_WORDS = /^(file|path|folder|directory)$/;

/**
 * Completes the last entry of `words`, which holds the command line between `fleet` and the cursor.
 * Returns one `value<TAB>help` line per candidate, plus {@link FILES} if a file name is also valid.
 */
export async function complete(words: readonly string[], env: CliEnvironment): Promise<string> {
  const { before, typed } = joined(words);
  const { candidates, files } = await candidatesFor(before, typed, env);
  const lines = candidates.filter(({ value }) => value.startsWith(typed))
    .map(({ value, help }) => help === "" ? value : `${value}\t${help}`);
  if (files) lines.push(FILES);
  return lines.map((line) => `${line}\n`).join("");
}

/** Matches a word made up entirely of bash's word-break characters. */
const BREAK = /^[=:@]+$/;

/**
 * Rejoins words that bash has split: `zone = b` becomes `zone=b` again. For `--flag=value`, the
 * word to complete is only `value`, because bash replaces only the part after the `=`.
 */
function joined(words: readonly string[]): { before: string[]; typed: string } {
  const whole: string[] = [];
  for (const [i, word] of words.entries()) {
    const isPart = i > 0 && word !== "" && (BREAK.test(word) || BREAK.test(words[i - 1]!));
    if (isPart) whole.push(`${whole.pop()}${word}`);
    else whole.push(word);
  }
  const typed = whole.pop() ?? "";
  const [, flag, value = ""] = words.length > whole.length + 1 && /^(-[^=]+)=(.*)$/s.exec(typed) ||
    [];
  return flag === undefined ? { before: whole, typed } : { before: [...whole, flag], typed: value };
}

/**
 * Fixed completions, keyed by argument name. The arguments `host` and `other` both take the name of
 * a lab host, and a lab has at most nine hosts.
 */
const ARGUMENT_WORDS: Readonly<Record<string, readonly string[]>> = {
  role: ["worker", "manager"],
  host: ["h1", "h2", "h3", "h4", "h5", "h6", "h7", "h8", "h9"],
  other: ["h1", "h2", "h3", "h4", "h5", "h6", "h7", "h8", "h9"],
};

interface Fitting {
  readonly candidates: readonly Candidate[];
  readonly files?: boolean;
}

async function candidatesFor(
  before: readonly string[],
  typed: string,
  env: CliEnvironment,
): Promise<Fitting> {
  let entries: Readonly<Record<string, Entry>> = COMMANDS;
  const chosen: Chosen = {};
  let project: GroupFlags | undefined;
  for (let i = 0; i < before.length; i++) {
    const word = before[i]!;
    const [, name = word, value] = /^(--?\w+)=(.*)$/s.exec(word) ?? [];
    if (name === "-H" || name === "--host") chosen.host = value ?? before[++i] ?? "";
    else if (name === "-c" || name === "--context") chosen.context = value ?? before[++i] ?? "";
    else if (word.startsWith("-")) continue;
    else {
      const entry = entryOf(entries, word);
      if (!entry) return { candidates: [] };
      const isOwnFlag = entry.load && (before[i + 1] ?? typed).startsWith("-");
      if (entry.group) {
        const group = new FleetCommand("group");
        (await entry.group())(group);
        const first = i + 1;
        let option: Option | undefined;
        while (i + 1 < before.length && (option || before[i + 1]!.startsWith("-"))) {
          option = option ? undefined : placeOf(group, [before[i + 1]!]).option;
          i++;
        }
        if (option) return await values(group, option, env, chosen);
        if (i + 1 === before.length && typed.startsWith("-")) return { candidates: flags(group) };
        project = projectOf(group, before.slice(first, i + 1));
      }
      if (entry.verbs && !isOwnFlag) entries = entry.verbs;
      else return await insideVerb(entry, before.slice(i + 1), typed, env, chosen, project);
    }
  }
  return { candidates: commandNames(entries) };
}

/** The flags among `words` that say where the project's files are. */
function projectOf(group: FleetCommand, words: readonly string[]): GroupFlags {
  const valuesOf = (long: string) =>
    words.flatMap((word, i) =>
      word.startsWith(`${long}=`)
        ? word.slice(long.length + 1)
        : placeOf(group, words.slice(0, i)).option?.long === long
        ? word
        : []
    );
  const [file, envFile] = [valuesOf("--file"), valuesOf("--env-file")];
  const [projectDirectory] = valuesOf("--project-directory");
  return {
    ...(file.length > 0 && { file }),
    ...(envFile.length > 0 && { envFile }),
    ...(projectDirectory && { projectDirectory }),
  };
}

function entryOf(entries: Readonly<Record<string, Entry>>, word: string): Entry | undefined {
  return entries[word] ?? Object.values(entries).find(({ aliases }) => aliases?.includes(word));
}

function commandNames(entries: Readonly<Record<string, Entry>>): Candidate[] {
  return Object.entries(entries)
    .map(([value, { summary }]) => ({ value, help: summary }));
}

async function insideVerb(
  entry: Entry,
  before: readonly string[],
  typed: string,
  env: CliEnvironment,
  chosen: Chosen,
  project: GroupFlags | undefined,
): Promise<Fitting> {
  const command = new FleetCommand("verb");
  (await entry.load!()).verb.define(command);
  const place = placeOf(command, before);
  if (place.option) return await values(command, place.option, env, chosen);
  if (typed.startsWith("-") && !place.afterFlags) return { candidates: flags(command) };
  const argument = command.registeredArguments[place.position] ??
    command.registeredArguments.findLast(({ variadic }) => variadic);
  if (!argument) return { candidates: [] };
  const words = (argument.parseArg as { words?: readonly string[] } | undefined)?.words ??
    ARGUMENT_WORDS[argument.name().replace(/s$/, "")];
  if (words) return { candidates: words.map((value) => ({ value, help: "" })) };
  const kind = argument.name() === "pattern" ? "service" : kindOf(argument.name());
  if (!kind) return { candidates: [], files: FILE_WORDS.test(argument.name()) };
  // Omit names that are already on the command line. `service scale` takes `web=3`, so compare only
  // the part before the `=`.
  const used = new Set(before.map((word) => word.replace(/=.*$/s, "")));
  const names = project && kind === "service"
    ? await projectServices(env, project)
    : await liveNames(kind, env, chosen);
  return { candidates: names.filter(({ value }) => !used.has(value)) };
}

/**
 * Determines the role of the next word. If the result has an `option`, the word is that flag's
 * value. Otherwise it is the positional argument at index `position`. If `afterFlags` is true, the
 * word cannot be a flag.
 */
function placeOf(command: FleetCommand, before: readonly string[]) {
  let position = 0;
  let afterFlags = false;
  let option: Option | undefined;
  for (const word of before) {
    if (option) option = undefined;
    else if (word === "--") afterFlags = true;
    else if (!afterFlags && word.startsWith("-") && word !== "-") {
      const found = command.options.find(({ short, long }) => short === word || long === word);
      if (found?.required) option = found;
    } else {
      position++;
      afterFlags ||= command.endsAtArgument;
    }
  }
  return { position, afterFlags, option };
}

async function values(
  command: FleetCommand,
  option: Option,
  env: CliEnvironment,
  chosen: Chosen,
): Promise<Fitting> {
  const words = command.words.get(option.long ?? "");
  if (words) return { candidates: words.map((value) => ({ value, help: "" })) };
  const what = /<([^>]+)>/.exec(option.flags)?.[1] ?? "";
  const kind = kindOf(option.long ?? "") ?? kindOf(what);
  if (kind) return { candidates: await liveNames(kind, env, chosen) };
  return { candidates: [], files: FILE_WORDS.test(what) || /-file$/.test(option.long ?? "") };
}

function flags(command: FleetCommand): Candidate[] {
  const own = command.options.filter(({ hidden }) => !hidden)
    .map(({ long, short, description }) => ({ value: long ?? short ?? "", help: description }));
  return [...own, { value: "--help", help: "display help for command" }];
}
