import type { Pack } from "./classic_store.ts";

/** Packs each layer in a child process. `command` and `args` start fleet itself. */
export function packInProcess(
  own: { readonly command: string; readonly args: readonly string[] },
): Pack {
  return async function* ({ id, outline, folder }, signal) {
    await using child = new Deno.Command(own.command, {
      args: [...own.args, "__pack-layer", id, outline, folder],
      // The runtime does not start in a folder that was deleted.
      cwd: "/",
      stdin: "null",
      stdout: "piped",
      stderr: "piped",
      signal,
    }).spawn();
    const reason = new Response(child.stderr).text().catch(() => "");
    yield* child.stdout;
    const { success, code } = await child.status;
    if (!success) throw new Error(await reason || `packing ${id} ended with exit code ${code}`);
  };
}
