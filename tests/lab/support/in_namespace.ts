import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";

/**
 * Runs a JavaScript program in its own network namespace, where it can create any devices. Returns
 * the program's JSON output. `module` is a path in this checkout; the program gets the absolute
 * path as its first argument.
 */
export async function inNetworkNamespace(program: string, module: string): Promise<unknown> {
  const at = (path: string) => fileURLToPath(new URL(`../../../${path}`, import.meta.url));
  const file = await Deno.makeTempFile({ suffix: ".js" });
  try {
    await Deno.writeTextFile(file, program);
    const { success, stdout, stderr } = await new Deno.Command("unshare", {
      args: [
        // Only a new mount of sysfs shows the devices of the new namespace.
        ...["--net", "--mount", "sh", "-c", 'mount -t sysfs sysfs /sys && exec "$@"', "sh"],
        ...[Deno.execPath(), "run", "-A", "--no-check", "--config", at("deno.json")],
        ...[file, at(module)],
      ],
    }).output();
    assert(success, new TextDecoder().decode(stderr));
    return JSON.parse(new TextDecoder().decode(stdout));
  } finally {
    await Deno.remove(file);
  }
}
