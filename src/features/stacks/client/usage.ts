import { substitute } from "../../../core/stack/interpolate.ts";
import type { Lookup } from "../../../core/stack/interpolate.ts";
import type { LoadOptions } from "../../../core/stack/load.ts";

/** Notes the variables and files that reading a project uses. */
export class Usage {
  readonly variables: Map<string, string> = new Map();
  readonly files: Map<string, string> = new Map();
  /** For each variable of the compose files, whether a running service shows its value anyway. */
  readonly #isShown = new Map<string, boolean>();

  watch(options: LoadOptions): LoadOptions {
    const lookup: Lookup = (name) => {
      const value = options.lookup(name);
      if (value !== undefined) this.variables.set(name, value);
      return value;
    };
    return {
      ...options,
      lookup,
      readText: async (path) => {
        this.files.set(path, await options.readText(path));
        return this.files.get(path)!;
      },
      onText: (_source, [section, , key], template) => {
        if (!template.includes("$")) return;
        const isShown = section !== "secrets" && key !== "build" && !`${section}`.startsWith("x-");
        substitute(template, (name) => {
          this.#isShown.set(name, isShown || this.#isShown.get(name) === true);
          return options.lookup(name);
        }, () => {});
      },
    };
  }

  /** Whether the services have values from variables or from other files. */
  hasShown(): boolean {
    const names = [...this.variables.keys()].filter((name) => name !== "COMPOSE_PROJECT_NAME");
    return this.files.size > 0 || names.some((name) => !this.isHidden(name));
  }

  /** A value that only a build or a secret uses must not be stored for deployers to read. */
  isHidden(name: string): boolean {
    return this.#isShown.get(name) === false;
  }
}
