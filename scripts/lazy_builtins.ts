/**
 * Makes a bundle load Node's built-in modules when they are used. Loading them takes a third of a
 * short command's time, and the command line only has them for parts of packages that it does not
 * use. Commander always needs an event emitter, and gets a small one.
 */

const builtin = (name: string): string => `globalThis.process.getBuiltinModule(${name})`;
const lazy = (name: string): string =>
  `new Proxy({}, { get: (_, key) => ${builtin(`"${name}"`)}[key] })`;

/** The part of Node's `EventEmitter` that commander and the command line use. */
const EMITTER = `class {
  #listeners = new Map();
  on(event, listener) {
    this.#listeners.set(event, [...this.#listeners.get(event) ?? [], listener]);
    return this;
  }
  emit(event, ...values) {
    for (const listener of this.#listeners.get(event) ?? []) listener.apply(this, values);
    return this.#listeners.has(event);
  }
  listenerCount(event) {
    return this.#listeners.get(event)?.length ?? 0;
  }
}`;

/** The code of one package ends where the bundler names a file of another. */
const FILE_HEADING = /^(?=\/\/ \S+\.[cm]?[jt]sx?$)/m;

interface Rewrite {
  /** A part of the path of the files that it applies to. */
  readonly within: string;
  readonly pattern: RegExp;
  readonly by: (...groups: string[]) => string;
}

const REWRITES: readonly Rewrite[] = [{
  within: "",
  pattern:
    /^import \{ createRequire as (\w+) \} from "node:module";\nvar __require = \1\(import\.meta\.url\);$/gm,
  by: () => `var __require = (name) => ${builtin("name")};`,
}, {
  within: "/commander/",
  pattern: /^import (\w+) from "(node:\w+)";$/gm,
  by: (local, name) => `var ${local} = ${lazy(name)};`,
}, {
  within: "/commander/",
  pattern: /^import \{ (\w+)(?: as (\w+))? \} from "node:util";$/gm,
  by: (name, local = name) => `var ${local} = (text) => ${builtin('"node:util"')}.${name}(text);`,
}, {
  within: "/commander/",
  pattern: /^import \{ EventEmitter(?: as (\w+))? \} from "node:events";$/gm,
  by: (local = "EventEmitter") => `var ${local} = ${EMITTER};`,
}, {
  // The parser reads variables for its own debugging from `env`, for every token.
  within: "/yaml/",
  pattern: /__require\("node:process"\)/g,
  by: () => "{ env: {} }",
}, {
  within: "/yaml/",
  pattern: /__require\("node:buffer"\)/g,
  by: () => lazy("node:buffer"),
}, {
  // Without `Buffer` and the shortcut for ASCII, the package decodes as it does in a browser.
  within: "/@exodus/bytes/",
  pattern: /^var \{ Buffer(?:: (\w+))? \} = globalThis;$/gm,
  by: (local = "Buffer") => `var ${local};`,
}, {
  within: "/@exodus/bytes/",
  pattern: /globalThis\.Buffer\b/g,
  by: () => "undefined",
}, {
  within: "/@exodus/bytes/",
  pattern: /^import \{ isAscii(?: as (\w+))? \} from "node:buffer";$/gm,
  by: (local = "isAscii") => `var ${local} = () => false;`,
}];

/** @throws Error if a new version of the bundler or of a package has made a rewrite miss */
export function withLazyBuiltins(scripts: ReadonlyMap<string, string>): Map<string, string> {
  const unused = new Set(REWRITES);
  const rewritten = (file: string): string => {
    const heading = file.slice(0, file.indexOf("\n"));
    return REWRITES.filter(({ within }) => heading.includes(within)).reduce(
      (text, rewrite) =>
        text.replace(rewrite.pattern, (_, ...groups: string[]) => {
          unused.delete(rewrite);
          return rewrite.by(...groups);
        }),
      file,
    );
  };
  const result = new Map(
    [...scripts].map(([name, text]) => [name, text.split(FILE_HEADING).map(rewritten).join("")]),
  );
  const [missed] = unused;
  if (missed) throw new Error(`the bundle has no ${missed.pattern}: adapt lazy_builtins.ts`);
  return result;
}
