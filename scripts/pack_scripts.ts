/** Turns the chunks of a bundle into the pack that `script_pack.ts` runs. */
import { compileFunction } from "node:vm";
import { minify } from "terser";
import { PARAMETERS, SEPARATOR } from "./script_pack.ts";

// The bundler writes each import and export at the start of a line, in one of these forms.
const NAMED_IMPORT = /^import (\{[^}]*\}) from ("[^"]+");$/gm;
const WHOLE_IMPORT = /^import (?:\* as )?([\w$]+) from ("node:[^"]+");$/gm;
const BARE_IMPORT = /^import ("[^"]+");$/gm;
const CHUNK_IMPORT = /^import (?:\{[^}]*\} from )?"\.\/([^"]+)";$/gm;
const LATER_IMPORT = /\bimport\((?="(?:\.\/|node:))/g;
const META = /\bimport\.meta\.(?=(?:url|dirname)\b)/g;
const EXPORTS = /^export \{([^}]*)\};$/m;

/** Returns the text of a pack. `chunks` has the bundler's modules by file name. */
export async function packScripts(chunks: ReadonlyMap<string, string>): Promise<string> {
  const checked = new Set<string>();
  for (const name of chunks.keys()) refuseCircle(chunks, [name], checked);
  let pack = "";
  for (const name of [...chunks.keys()].sort()) {
    pack += `./${name}${SEPARATOR}${await scriptOf(name, chunks.get(name)!)}${SEPARATOR}`;
  }
  return pack;
}

/**
 * A script runs to its end before another gets its exports, so imports must not form a circle.
 * @param path the chunk to check, after the chunks that led to it
 */
function refuseCircle(
  chunks: ReadonlyMap<string, string>,
  path: readonly string[],
  checked: Set<string>,
): void {
  const name = path.at(-1)!;
  if (path.indexOf(name) < path.length - 1) {
    throw new Error(`${name} cannot be packed: it imports itself (${path.join(", ")})`);
  }
  if (checked.has(name)) return;
  for (const [, other] of (chunks.get(name) ?? "").matchAll(CHUNK_IMPORT)) {
    refuseCircle(chunks, [...path, other!], checked);
  }
  checked.add(name);
}

/**
 * Rewrites a module as the body of a function, without comments and spaces. To keep stack traces
 * readable, it does not inline functions or shorten names. Even variables keep their names, because
 * the terser option that shortens them also renames classes and private methods.
 * @throws Error if the function would not behave like the module
 */
async function scriptOf(name: string, chunk: string): Promise<string> {
  const exported = (EXPORTS.exec(chunk)?.[1]?.match(/[\w$]+( as [\w$]+)?/g) ?? []).map((item) => {
    const [local, outer = local] = item.split(" as ");
    return { local: local!, outer };
  });
  const { load } = PARAMETERS;
  const body = chunk
    .replace(
      NAMED_IMPORT,
      (_, names: string, from: string) =>
        `const ${names.replaceAll(" as ", ": ")} = ${load}(${from});`,
    )
    .replace(WHOLE_IMPORT, `const $1 = ${load}($2);`)
    .replace(BARE_IMPORT, `${load}($1);`)
    .replace(LATER_IMPORT, `${PARAMETERS.import}(`)
    .replace(META, `${PARAMETERS.meta}.`)
    .replace(EXPORTS, "");
  const result = exported.map(({ local, outer }) => `${outer}: ${local}`).join();
  // terser's types lack the option `spidermonkey`, which adds the syntax tree to the result.
  // A single character beyond Latin-1 would make V8 store the text with two bytes per character.
  const format = { ascii_only: true, spidermonkey: true };
  const { code, ast } = await minify(`"use strict";${body}\nreturn {${result}};`, {
    parse: { bare_returns: true },
    compress: false,
    mangle: false,
    format,
  }) as { code: string; ast: unknown };
  const trouble = troubleIn(ast, new Set(exported.map(({ local }) => local)));
  if (trouble) throw new Error(`${name} cannot be packed: ${trouble}`);
  if (code.includes(SEPARATOR)) throw new Error(`${name} cannot be packed: it has a NUL character`);
  // Any other form of import or export is a syntax error, and so is an `await` at the top level.
  compileFunction(code, Object.values(PARAMETERS), { filename: name });
  return code;
}

/** The fields of an ESTree node that matter here. */
interface SyntaxNode {
  readonly type?: string;
  readonly name?: string;
  readonly left?: SyntaxNode;
  readonly argument?: SyntaxNode;
}

/**
 * Searches a syntax tree for code that compiles in a function, but needs a module. An importer gets
 * the values of `exported` only once, so it would miss a later assignment.
 */
function troubleIn(tree: unknown, exported: ReadonlySet<string>): string | undefined {
  if (typeof tree !== "object" || tree === null) return undefined;
  const { type, left, argument } = tree as SyntaxNode;
  if (type === "ImportExpression") return "it has an import() that the bundler did not resolve";
  if (type === "AssignmentExpression" || type === "UpdateExpression") {
    const target = (left ?? argument)?.name;
    if (target && exported.has(target)) return `it assigns to its export ${target}`;
  }
  for (const child of Object.values(tree)) {
    const trouble = troubleIn(child, exported);
    if (trouble) return trouble;
  }
  return undefined;
}
