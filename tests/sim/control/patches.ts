/** Runs a script with a fault in the product, which an import map takes from temporary copies. */

export interface Patch {
  /** The path in the repository. */
  readonly file: string;
  readonly replace: readonly [string, string];
}

const ROOT = import.meta.resolve("@/");
const CONFIG = new URL("deno.json", ROOT);

const sourceOf = ({ file }: Patch): URL => new URL(file, ROOT);

/** The text of the patched file, with absolute imports. @throws if the patch no longer applies */
export function patchedText(patch: Patch): string {
  const source = sourceOf(patch);
  const parts = Deno.readTextFileSync(source).split(patch.replace[0]);
  if (parts.length !== 2) throw new Error(`${patch.file} must have "${patch.replace[0]}" once`);
  return parts.join(patch.replace[1])
    .replace(/from "(\.[^"]*)"/g, (_, path: string) => `from "${new URL(path, source)}"`);
}

/** Returns what the script prints. Each patch must be of another file. */
export async function runPatched(
  patches: readonly Patch[],
  script: string,
  args: readonly string[],
): Promise<string> {
  const folder = await Deno.makeTempDir();
  try {
    const imports = await plainImports();
    for (const [i, patch] of patches.entries()) {
      imports[sourceOf(patch).href] =
        imports[`@/${patch.file}`] =
          `file://${folder}/patched${i}.ts`;
      await Deno.writeTextFile(`${folder}/patched${i}.ts`, patchedText(patch));
    }
    await Deno.writeTextFile(`${folder}/imports.json`, JSON.stringify({ imports }));
    const { stdout } = await new Deno.Command(Deno.execPath(), {
      args: [
        ...["run", "-A", "--quiet", "--no-check", "--config", CONFIG.pathname],
        ...["--import-map", `${folder}/imports.json`, script, ...args],
      ],
      stderr: "inherit",
    }).output();
    return new TextDecoder().decode(stdout).trim();
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/** Unlike deno.json, a plain import map needs an entry for the files inside each package. */
async function plainImports(): Promise<Record<string, string>> {
  const { imports } = JSON.parse(await Deno.readTextFile(CONFIG));
  for (const [name, target] of Object.entries<string>(imports)) {
    if (!name.endsWith("/")) imports[`${name}/`] = `${target.replace(":", ":/")}/`;
  }
  return { ...imports, "@/": ROOT };
}
