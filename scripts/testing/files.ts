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
