/**
 * Makes a bundle load Node's built-in modules lazily. Loading them eagerly adds 25% to Deno's own
 * start-up time, or 50% in the case of `node:process` or `node:module`. Short commands need no
 * built-in module, but the bundle still imports some. Commander, the argument parser, imports them
 * for features that fleet does not use. The bundler adds imports for the sake of packages that only
 * the agent uses.
 */
const LAZY =
  "const fleetLazy=(name)=>new Proxy({},{get:(_,key)=>globalThis.process.getBuiltinModule(name)[key]});\n";
const DEFAULT_IMPORT = /^import (\w+) from "(node:(?:child_process|fs|path))";$/gm;
const STRIP_IMPORT = /^import \{ (stripVTControlCharacters)(?: as (\w+))? \} from "node:util";$/gm;

/**
 * Matches the import of `node:process`, which is replaced by the stand-in `PROCESS`. Commander's
 * help code reads only `process.exitCode`, and Deno provides that value without loading the module.
 */
const PROCESS_IMPORT = /^import (\w+) from "node:process";$/gm;
const PROCESS =
  'new Proxy({},{get:(_,key)=>key==="exitCode"?Deno.exitCode:globalThis.process[key]})';

/**
 * Replaces `EventEmitter`, the base class of Commander's commands, with a small class that has only
 * the methods that Commander uses.
 */
const EVENTS_IMPORT = /^import \{ EventEmitter(?: as (\w+))? \} from "node:events";$/gm;
const EVENTS = `class {
  #listeners = new Map();
  on(name, listener) {
    this.#listeners.set(name, [...this.#listeners.get(name) ?? [], listener]);
    return this;
  }
  emit(name, ...args) {
    for (const listener of this.#listeners.get(name) ?? []) listener.apply(this, args);
    return this.#listeners.has(name);
  }
  listenerCount(name) {
    return this.#listeners.get(name)?.length ?? 0;
  }
}`;

/** The bundler's `require` shim. It lives in a chunk that every other chunk imports. */
const REQUIRE_NAME = "__deno_internal_createRequire";
const REQUIRE =
  /^import \{ createRequire as __deno_internal_createRequire \} from "node:module";\s*var __require = __deno_internal_createRequire\(import\.meta\.url\);$/m;
const LAZY_REQUIRE = `var fleetRequire;
var __require = (name) => (fleetRequire ??= globalThis.process.getBuiltinModule("node:module").createRequire(import.meta.url))(name);`;

/** Changes a bundled file so that Node's modules load at their first use. */
export function withLazyModules(text: string): string {
  if (text.includes(REQUIRE_NAME)) {
    if (!REQUIRE.test(text)) throw new Error(`the bundler uses ${REQUIRE_NAME} in a new way`);
    return text.replace(REQUIRE, () => LAZY_REQUIRE);
  }
  if (!text.includes("class CommanderError") && !text.includes("CommanderError = class")) {
    return text;
  }
  const lazy = text
    .replace(DEFAULT_IMPORT, 'const $1 = fleetLazy("$2");')
    .replace(PROCESS_IMPORT, `const $1 = ${PROCESS};`)
    .replace(EVENTS_IMPORT, (_, alias = "EventEmitter") => `const ${alias} = ${EVENTS};`)
    .replace(STRIP_IMPORT, (_, name: string, alias = name) =>
      // Text without an escape character needs no stripping.
      `const ${alias} = (text) => text.includes("\\x1b") ? fleetLazy("node:util").${name}(text) : text;`);
  return lazy === text ? text : LAZY + lazy;
}
