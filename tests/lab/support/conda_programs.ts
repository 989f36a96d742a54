/** Real programs that Debian lacks, from conda-forge. */
import { fileURLToPath } from "node:url";
import { must } from "@/src/adapters/lab_hosts/process.ts";

const INSTALL_MS = 600_000;

/** Installs the packages into `dist` with micromamba, once. Returns the folder that has `bin`. */
export async function condaPrograms(packages: readonly string[]): Promise<string> {
  const folder = fileURLToPath(
    new URL(`../../../dist/conda/${packages.join("-")}`, import.meta.url),
  );
  const mark = `${folder}/complete`;
  if (await Deno.stat(mark).catch(() => undefined)) return folder;
  await must(["rm", "-rf", folder]);
  const create = ["create", "-qy", "-p", folder, "--override-channels", "-c", "conda-forge"];
  await must(["micromamba", ...create, ...packages], { timeoutMs: INSTALL_MS });
  await Deno.writeTextFile(mark, "");
  return folder;
}
