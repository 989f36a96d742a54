/**
 * Notes which variables and files a project uses while it is parsed, so that an edit or a rollback
 * can read it again. Deployers can read what the cluster keeps, so it gets only the "shown" values,
 * which the deployed specs reveal anyway.
 */
import { substringsOf } from "@/src/base/substrings.ts";
import { emptyLoginFault } from "@/src/core/stack/check/empty_login.ts";
import { parseDotEnv } from "@/src/core/stack/variables/env_file.ts";
import { type Lookup, substitute } from "@/src/core/stack/variables/interpolate.ts";
import type { LoadOptions } from "@/src/core/stack/load/load.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";

type Variable = [name: string, value: string];
type KeyPath = Parameters<typeof emptyLoginFault>[0];

export class Usage {
  readonly #variables = new Map<string, string>();
  readonly #files = new Map<string, string>();
  /**
   * The variables of the compose files outside builds and secrets, with the service that has each.
   */
  readonly #uses: { readonly name: string; readonly service: string | undefined }[] = [];
  /** The services whose logins come from an empty variable, each with the text of its refusal. */
  readonly emptyLogins = new Map<string, string>();

  /** Returns options for the parser that also note each variable and file that it asks for. */
  watch(options: LoadOptions): LoadOptions {
    const lookup: Lookup = (name) => {
      const value = options.lookup(name);
      if (value !== undefined && name !== "COMPOSE_PROJECT_NAME") this.#variables.set(name, value);
      return value;
    };
    return {
      ...options,
      lookup,
      readText: async (path, use) => {
        this.#files.set(path, await options.readText(path, use));
        return this.#files.get(path)!;
      },
      onText: (_source, path, template) => this.#noteTemplate(path, template, options.lookup),
    };
  }

  /**
   * Notes the variables in one text of a compose file. `path` has the keys that lead to the text.
   */
  #noteTemplate(path: KeyPath, template: string, lookup: Lookup): void {
    // For example `services`, `web` and `environment`.
    const [section, entry, key] = path;
    if (!template.includes("$") || section === "secrets" || key === "build") return;
    const fault = emptyLoginFault(path, template, lookup);
    if (fault) this.emptyLogins.set(`${entry}`, fault);
    const service = section === "services" ? `${entry}` : undefined;
    const noteUse: Lookup = (name) => {
      this.#uses.push({ name, service });
      return lookup(name);
    };
    // The result is not needed. The call only reveals which variables the text asks for.
    substitute(template, noteUse, () => {});
  }

  /**
   * The variables and files, with only the values that the deployed services show anyway. Deployers
   * can read them, so what only a secret, a build or an inactive service has is left out.
   */
  shown(
    file: StackFile,
    inactive: readonly string[],
  ): { variables: Map<string, string>; files: Map<string, string> } {
    const ofFiles = new Map(
      Array.from(this.#files, ([path, text]) => [path, this.#variablesIn(path, text)]),
    );
    const candidates = [...this.#variables, ...[...ofFiles.values()].flat()];
    const isShown = this.#shownRule(file, inactive, candidates);
    const files = new Map<string, string>();
    for (const [path, text] of this.#files) {
      files.set(path, withShownLines(text, ofFiles.get(path)!, isShown));
    }
    return { variables: new Map([...this.#variables].filter(isShown)), files };
  }

  /** The variables and files, with all values. */
  all(): { variables: Map<string, string>; files: Map<string, string> } {
    return { variables: new Map(this.#variables), files: new Map(this.#files) };
  }

  /**
   * A variable is shown if an active part of the file uses it, or a service has its value. The rule
   * holds only for `candidates`.
   */
  #shownRule(
    { services }: StackFile,
    inactive: readonly string[],
    candidates: readonly Variable[],
  ): (variable: Variable) => boolean {
    const usedNames = new Set(
      this.#uses.filter(({ service }) => !inactive.includes(service!)).map(({ name }) => name),
    );
    const environmentsAndLabels = Object.values(services)
      .flatMap((service) => [service.environment ?? {}, service.labels ?? {}]);
    const values = new Set(environmentsAndLabels.flatMap(Object.values));
    // A value also counts if it is a part of a longer one.
    const parts = substringsOf(
      JSON.stringify([...values]),
      candidates.filter(([, value]) => !values.has(value)).map(([, value]) => escaped(value)),
    );
    return ([name, value]) => {
      if (usedNames.has(name)) return true;
      // Every text contains the empty value, so the variable's name decides then.
      if (value === "") return environmentsAndLabels.some((entries) => name in entries);
      return values.has(value) || parts.has(escaped(value));
    };
  }

  /** The variables that the text sets. The list is empty if it is no env file. */
  #variablesIn(path: string, text: string): Variable[] {
    if (/\.(ya?ml|json)$/.test(path)) return [];
    const lookup: Lookup = (name) => this.#variables.get(name);
    try {
      return [...parseDotEnv(path, text, lookup, () => {}, { rules: "compose" })];
    } catch {
      return [];
    }
  }
}

/** A value as it stands in JSON. */
const escaped = (value: string): string => JSON.stringify(value).slice(1, -1);

/** If a file has variables that are not shown, only the lines that set the shown ones remain. */
function withShownLines(
  text: string,
  variables: readonly Variable[],
  isShown: (variable: Variable) => boolean,
): string {
  const shownNames = new Set(variables.filter(isShown).map(([name]) => name));
  if (shownNames.size === variables.length) return text;
  const lines = text.split(/(?<=\n)/);
  return lines.filter((line) => shownNames.has(variableOfLine(line))).join("");
}

/** The name that a line of a file of variables sets. */
function variableOfLine(line: string): string {
  return /^\s*(?:export\s+)?([^\s=:]+)/.exec(line)?.[1] ?? "";
}
