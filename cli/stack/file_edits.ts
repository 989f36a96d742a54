/** Finds what a project's files on this machine lack of the edits in the cluster. Writes nothing. */
import { kindOf } from "@/src/base/errors.ts";
import type { FileUse } from "@/src/base/file_limits.ts";
import { fileText } from "@/src/base/text_file.ts";
import { absolutePath } from "@/src/core/stack/paths.ts";
import { withImage } from "@/src/core/stack/write/with_image.ts";
import type { FileEnvironment } from "@/src/features/stacks/read/client/file_context.ts";
import type { StackInput } from "@/src/features/stacks/read/client/stack_input.ts";
import { hasComposeRules, withComposeRules } from "@/src/core/stack/write/rules_line.ts";
import type { ProjectEntry, StackProject } from "@/src/model/stacks/stack_project.ts";
import { hunksBetween, linesOf, mergedText, textOf } from "./text_merge.ts";
import { quoted } from "@/src/core/stack/variables/env_file.ts";

export interface KeptSource extends StackProject {
  readonly File: string;
}

const MAX_SHOWN_LINES = 200;
/** Only an edit of an existing file may go to a hidden name, such as `.git/config` or `.bashrc`. */
const HIDDEN = /(^|\/)\./;
/** The command line would read these by itself, although no manager has checked them. */
const COMPOSE_FILE = /(^|\/)(docker-)?(compose|stack)[^/]*\.ya?ml$/;

const valueOf = (entries: readonly ProjectEntry[], name: string): string | undefined =>
  entries.find(({ Name }) => Name === name)?.Value;

export class FileEdits {
  readonly #env: FileEnvironment;
  readonly #input: StackInput;
  /** By absolute path. A missing file is empty. */
  readonly #files = new Map<string, { readonly old: string; text: string }>();
  /** The secret variables and files of an edit, which the cluster gives to nobody. */
  readonly withheld: string[] = [];

  constructor(env: FileEnvironment, input: StackInput) {
    [this.#env, this.#input] = [env, input];
  }

  /** The new texts by path. */
  changed(): Map<string, string> {
    const all = [...this.#files].filter(([, { old, text }]) => old !== text);
    return new Map(all.map(([path, { text }]) => [path, text]));
  }

  /** A path as the person would write it. */
  nameOf(path: string): string {
    const here = `${this.#env.cwd()}/`;
    return path.startsWith(here) ? path.slice(here.length) : path;
  }

  /** The changed lines, or undefined if there are too many to check. */
  lines(): string[] | undefined {
    const all = [...this.#files].flatMap(([path, { old, text }]) => {
      const before = linesOf(old);
      return hunksBetween(before, linesOf(text)).flatMap(({ start, end, lines }) => [
        `${this.nameOf(path)}:${start + 1}`,
        ...before.slice(start, end).map((line) => `- ${line}`),
        ...lines.map((line) => `+ ${line}`),
      ]);
    });
    return all.length > MAX_SHOWN_LINES ? undefined : all;
  }

  /** Takes over the changes from `base` to `edited`, except where the files have their own. */
  async merge(base: KeptSource, edited: KeptSource): Promise<void> {
    const { paths: { compose: [first, ...overrides] }, request, lookup } = this.#input;
    await this.#change(first, (own) => {
      // The cluster has added this line, and not the person.
      const [from, to] = [base, edited].map(({ File }) =>
        hasComposeRules(own) ? File : withComposeRules(File, false)
      );
      return mergedText(from!, to!, own);
    });
    for (const { Name, Value } of edited.Files) {
      const [from, path] = [valueOf(base.Files, Name), `${request.Folder.Path}/${Name}`];
      if (Value === from && Value !== undefined || Name.split("/").includes("..")) continue;
      const isUnchecked = COMPOSE_FILE.test(Name) &&
        !overrides.some((one) => one.endsWith(`/${Name}`));
      if (Value === undefined || from === undefined && (HIDDEN.test(Name) || isUnchecked)) {
        if (!await this.#env.exists(path)) this.withheld.push(Name);
        continue;
      }
      const place = overrides.find((one) => one.endsWith(`/${Name}`)) ?? path;
      await this.#change(place, (own) => mergedText(from ?? "", Value, own));
    }
    const names = [...base.Variables, ...edited.Variables].map(({ Name }) => Name);
    for (const name of new Set(names)) {
      const [from, to] = [base, edited].map(({ Variables }) => valueOf(Variables, name));
      if (edited.Variables.some(({ Name, Secret }) => Name === name && Secret)) {
        if (lookup(name) === undefined) this.withheld.push(name);
      } else if (from !== to && lookup(name) === from) {
        // These choose the files that are read, or reach the program of a provider.
        if (name.startsWith("COMPOSE_") || this.#input.hasProviders) this.withheld.push(name);
        else await this.#setVariable(name, to);
      }
    }
  }

  async setImage(service: string, image: string): Promise<void> {
    const paths = this.#input.paths.compose.toReversed();
    const texts: string[] = [];
    for (const path of paths) texts.push((await this.#open(path)).text);
    const edit = withImage(texts, service.slice(this.#input.desired.name.length + 1), image);
    if (edit && "Variable" in edit) await this.#setVariable(edit.Variable, edit.Value);
    else if (edit) await this.#change(paths[edit.index], () => edit.text);
  }

  /** The project as it would be with the changes. @throws FleetError invalid */
  read(): Promise<StackInput> {
    const [env, texts] = [this.#env, this.changed()];
    const textAt = (path: string) => texts.get(absolutePath(path, { folder: env.cwd(), home: "" }));
    const readFile = async (path: string, use: FileUse) =>
      textAt(path) === undefined
        ? await env.readFile(path, use)
        : new TextEncoder().encode(textAt(path));
    return this.#input.readAgain({
      ...{ readFile, stdin: env.stdin, cwd: () => env.cwd() },
      variable: (name) => env.variable(name),
      exists: (path) => env.exists(path),
      ...(env.examinePath && { examinePath: env.examinePath }),
    });
  }

  async #setVariable(name: string, value: string | undefined): Promise<void> {
    // The shell's value wins over any file.
    if (this.#env.variable(name) !== undefined) return;
    await this.#change(this.#input.paths.variables, (own) => withVariable(own, name, value));
  }

  async #change(path: string | undefined, change: (own: string) => string): Promise<void> {
    if (path === undefined) return;
    const file = await this.#open(path);
    file.text = change(file.text);
  }

  async #open(path: string) {
    if (!this.#files.has(path)) {
      const old = await this.#env.readFile(path, "variables").then(
        (bytes) => fileText(path, bytes),
        (error) => {
          if (kindOf(error) !== "not-found") throw error;
          return "";
        },
      );
      this.#files.set(path, { old, text: old });
    }
    return this.#files.get(path)!;
  }
}

/** Sets or removes a variable in the text of a `.env` file. */
function withVariable(text: string, name: string, value: string | undefined): string {
  const lines = linesOf(text);
  const parts = lines.map((line) => /^(\s*(?:export\s+)?([^\s=:#]+)\s*[=:]\s*)(.*)$/.exec(line));
  const at = parts.findLastIndex((part) => part?.[2] === name);
  const [, start = `${name}=`, , old = ""] = parts[at] ?? [];
  const comment = /^(?:"[^"]*"|'[^']*'|[^"'\s]*)(\s+#.*)$/.exec(old)?.[1] ?? "";
  // A value over several lines has no place that a line's change could mend.
  if (/^(["'])(?!.*\1)/.test(old)) return text;
  const line = value === undefined ? [] : [start + quoted(value) + comment];
  lines.splice(at < 0 ? lines.length : at, 1, ...line);
  return textOf(lines, text);
}
