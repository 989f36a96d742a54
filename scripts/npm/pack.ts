/**
 * Builds the npm package, which contains the bundled program and its launcher. The package's only
 * dependency is `deno`.
 *
 *     deno task pack-fleet        dist/fleet-npm.tgz
 */
import { currentCommit } from "../compile.ts";
import { fromRoot, run } from "../run.ts";
import { bundleForNpm } from "./bundle.ts";

export async function packForNpm(output: string): Promise<void> {
  await Deno.mkdir(fromRoot("dist"), { recursive: true });
  const work = await Deno.makeTempDir({ dir: fromRoot("dist"), prefix: "npm-" });
  try {
    const { files: _, optionalDependencies: dependencies, ...rest } = JSON.parse(
      await Deno.readTextFile(fromRoot("package.json")),
    );
    const manifest = { ...rest, dependencies };
    await Deno.mkdir(`${work}/package/scripts/npm`, { recursive: true });
    await Deno.writeTextFile(`${work}/package/package.json`, JSON.stringify(manifest, null, 2));
    for (const file of ["LICENSE", "README.md", "scripts/npm/fleet.cjs"]) {
      await Deno.copyFile(fromRoot(file), `${work}/package/${file}`);
    }
    await bundleForNpm(`${work}/package/app`, await currentCommit());
    await run(["npm", "pack", "--silent", "--pack-destination", work], {
      cwd: `${work}/package`,
      stdout: "null",
    });
    const packed = (await Array.fromAsync(Deno.readDir(work))).find(({ name }) =>
      name.endsWith(".tgz")
    );
    await Deno.rename(`${work}/${packed!.name}`, output);
  } finally {
    await Deno.remove(work, { recursive: true });
  }
}

if (import.meta.main) {
  const output = fromRoot("dist/fleet-npm.tgz");
  await packForNpm(output);
  console.log("dist/fleet-npm.tgz: npm install -g ./dist/fleet-npm.tgz");
}
