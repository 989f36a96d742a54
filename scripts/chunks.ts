/** Reads a chunk of a split bundle, and rewrites it as a function that a pack can hold. */

export interface Chunk {
  /** The file name that the bundler gave it. */
  readonly name: string;
  /** The paths of the source files in it. A chunk that only passes on exports has none. */
  readonly sources: readonly string[];
  /** The chunks and built-in modules that must run before it, in this order. */
  readonly needs: readonly string[];
  /** The chunks that it imports on demand. */
  readonly loads: readonly string[];
  readonly text: string;
}

const IMPORT =
  /^import (?:(\{[^}]*\}|\* as [\w$]+|[\w$]+) from )?"(?:\.\/([^"\n]+\.js)|(node:[\w/]+))";\n/gm;
const DYNAMIC_IMPORT = /\bimport\("\.\/([^"\n]+\.js)"\)/g;
const EXPORTS = /^export \{([^}]*)\};\s*$/m;
const SOURCE_HEADING = /^\/\/ (\S+\.[cm]?[jt]sx?)$/gm;
const RENAMING = /([\w$]+) as ([\w$]+)/g;

export function readChunk(name: string, text: string): Chunk {
  const sources = [...text.matchAll(SOURCE_HEADING)].map(([, path]) => path!);
  const imported = [...text.matchAll(IMPORT)].map(([, , chunk, builtin]) => chunk ?? builtin!);
  const loads = [...text.matchAll(DYNAMIC_IMPORT)].map(([, chunk]) => chunk!);
  return { name, sources, needs: [...new Set(imported)], loads, text };
}

/**
 * Returns a function that runs the chunk and resolves to its exports. It takes the exports of the
 * chunks that have run, by their ids, and the function that loads a chunk.
 *
 * An importer gets a copy of each export, so it would miss a later assignment to an `export let`.
 */
export function asFunction({ text }: Chunk, idOf: (name: string) => string): string {
  const bindings: string[] = [];
  const takeImport = (_: string, clause?: string, chunk?: string, builtin?: string): string => {
    if (clause) bindings.push(`const ${pattern(clause)} = __ran[${idOf(chunk ?? builtin!)}];\n`);
    return "";
  };
  const body = text
    .replace(IMPORT, takeImport)
    .replace(DYNAMIC_IMPORT, (_, name: string) => `__load(${idOf(name)})`)
    .replace(EXPORTS, (_, names: string) => `return {${names.replace(RENAMING, "$2: $1")}};`);
  // V8 compiles a function in parentheses at once, so that Deno's code cache gets it.
  return `(async function (__ran, __load) {\n${bindings.join("")}${body}\n})`;
}

/** Turns the clause of an import statement into the left side of an assignment. */
function pattern(clause: string): string {
  if (clause.startsWith("{")) return clause.replace(RENAMING, "$1: $2");
  if (clause.startsWith("* as ")) return clause.slice("* as ".length);
  return `{ default: ${clause} }`;
}
