import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));

/** Converts a path relative to the checkout into an absolute path. */
export function fromRoot(path: string): string {
  return ROOT + path;
}

/** All TypeScript files under the given paths, relative to the checkout, sorted. */
export async function sourceFiles(paths: readonly string[]): Promise<string[]> {
  const below = (path: string, isDirectory: boolean): string[] => {
    if (!isDirectory) return /\.tsx?$/.test(path) ? [path] : [];
    // Editors keep hidden files beside an open one, such as the dangling link `.#main.ts`.
    return [...Deno.readDirSync(fromRoot(path))].filter(({ name }) => !name.startsWith("."))
      .flatMap(({ name, isDirectory }) => below(`${path}/${name}`, isDirectory));
  };
  return paths.filter((path) => existsSync(fromRoot(path)))
    .flatMap((path) => below(path, Deno.statSync(fromRoot(path)).isDirectory)).sort();
}

const texts = new Map<string, string>();

/** A file of the checkout. Several tests read all sources, so each is read once in a process. */
export function sourceText(file: string): string {
  if (!texts.has(file)) texts.set(file, Deno.readTextFileSync(fromRoot(file)));
  return texts.get(file)!;
}

const COMMENT = /\/\*[\s\S]*?\*\/|\/\/.*/;
const STRING = /"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'/g;
const TEMPLATE = /`(?:[^`\\$]|\\[\s\S]|\$\{(?:[^`{}]|`[^`]*`)*\}|\$)*`/;
/** A slash begins a regular expression where no value stands before it. */
const REGEXP = /\/(?<=(?:[(,=:[!&|?>]|return)\s*\/)(?:[^/[\\\n]|\\.|\[(?:[^\]\\\n]|\\.)*\])+\//;
const COMMENT_OR_LITERAL = new RegExp(
  `(${COMMENT.source})|${STRING.source}|${TEMPLATE.source}|${REGEXP.source}`,
  "g",
);

/** Skips the literals, because a pattern such as `"/dev/*"` begins no comment. */
const withoutComments = (text: string): string =>
  text.replace(COMMENT_OR_LITERAL, (match, comment) => comment ? match.replace(/.+/g, " ") : match);

/** The text with comments and string contents blanked out; line numbers stay the same. */
export const codeOnly = (text: string): string => withoutComments(text).replace(STRING, '""');

export const LAYERS = "model|core|calls|leader|node|routes|handlers|adapters|client|wiring".split(
  "|",
);
const IN_FOLDER = new RegExp(`^(src/features/\\w+)/(?:\\w+/)*?(${LAYERS.join("|")})/`);
const IN_NAME = new RegExp(`^(src/features/\\w+)/(?:\\w+/)*(\\w+)\\.(${LAYERS.join("|")})(?=[._])`);

/**
 * A feature's file without the folders of its subject, so that its layer follows the feature.
 * Both `moves/core/plan.ts` and `moves/plan.core.ts` become `core/plan.ts`.
 */
export const byLayer = (file: string): string =>
  IN_FOLDER.test(file) ? file.replace(IN_FOLDER, "$1/$2/") : file.replace(IN_NAME, "$1/$3/$2");

/** The file of the checkout that an import of `file` names, or undefined for a package. */
export function importTarget(file: string, specifier: string): string | undefined {
  if (specifier.startsWith("@/")) return specifier.slice("@/".length);
  return specifier.startsWith(".") ? join(dirname(file), specifier) : undefined;
}

/** Returns the project files that `file` imports, without duplicates. */
export async function importedFiles(file: string): Promise<string[]> {
  const specifiers = await moduleImports(file);
  return [...new Set(specifiers.flatMap((specifier) => importTarget(file, specifier) ?? []))];
}

/** Specifiers of all static, dynamic and type imports and re-exports of a file. */
export async function moduleImports(file: string): Promise<string[]> {
  return specifiersIn(sourceText(file));
}

/** The same for a file's text. */
export function specifiersIn(source: string): string[] {
  const text = withoutComments(source);
  const pattern =
    /(?:^|[\s;])(?:import|export)\s[^"';]*?from\s*["']([^"']+)["']|(?:^|[\s;])import\s*["']([^"']+)["']|\bimport\(\s*["'`]([^"'`$]+)["'`]\s*[,)]/g;
  return [...text.matchAll(pattern)].map((match) => match[1] ?? match[2] ?? match[3]!);
}
