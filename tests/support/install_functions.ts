import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { fromRoot } from "@/scripts/run.ts";

/**
 * Runs `script` with the functions of install.sh defined. The last line of install.sh, which starts
 * the installation, is left out.
 */
export async function withFunctions(script: string, env: Readonly<Record<string, string>> = {}) {
  const text = await Deno.readTextFile(fromRoot("install.sh"));
  const functions = text.slice(0, text.lastIndexOf('main "$@"'));
  return await capture(["sh", "-c", `${functions}\n${script}`], { env });
}
