import { dirname, join } from "node:path";
import { fromRoot } from "../run.ts";
import { existsSync } from "node:fs";

/** The test files below a folder of the checkout, sorted, without editors' hidden files. */
export function testFilesBelow(folder: string): string[] {
  return [...Deno.readDirSync(fromRoot(folder))].flatMap(({ name, isDirectory }) => {
    if (name.startsWith(".")) return [];
    const path = `${folder}/${name}`;
    return isDirectory ? testFilesBelow(path) : name.endsWith("_test.ts") ? [path] : [];
  }).sort();
}

/** True for a test file that needs root and starts engines, a browser or machines. */
export function usesRealComponents(file: string): boolean {
  return /^tests\/(lab|browser|vm|installed)\/(?!support\/)/.test(file);
}

/** The test files that THREATS.md names. `threats_test.ts` reports missing ones. */
export function attackFiles(): string[] {
  const page = Deno.readTextFileSync(fromRoot("THREATS.md"));
  const named = new Set([...page.matchAll(/`([\w/]+_test\.ts)`/g)].map(([, file]) => file!));
  return [...named].filter((file) => existsSync(fromRoot(file)));
}

const DOCS_READER = "tests/support/guide_blocks.ts";
const testImports = new Map<string, readonly string[]>();

/** Whether a test follows the docs, by itself or through its support code. */
export function readsDocs(test: string): boolean {
  const reached = new Set([test]);
  for (const file of reached) {
    if (!testImports.has(file)) {
      const found = Deno.readTextFileSync(fromRoot(file)).matchAll(
        /^(?:import .*|\}) from "(\..*)";$/gm,
      );
      const paths = [...found].map(([, path]) => join(dirname(file), path!));
      testImports.set(file, paths.filter((path) => path.startsWith("tests/")));
    }
    for (const path of testImports.get(file)!) reached.add(path);
  }
  return reached.has(DOCS_READER);
}
