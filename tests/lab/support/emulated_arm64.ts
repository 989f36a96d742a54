import { compileFor } from "@/scripts/compile.ts";
import { fromRoot } from "@/scripts/run.ts";
import { capture, must } from "@/src/adapters/lab_hosts/process.ts";

/** Folder with the C library for arm64, from Debian's cross packages. */
const LIBRARIES = "/usr/aarch64-linux-gnu";

export interface EmulatedArm64 extends AsyncDisposable {
  /** The release's executable for arm64. */
  readonly binary: string;
  /** Environment variables that the arm64 executable needs in order to run on this machine. */
  readonly env: Readonly<Record<string, string>>;
}

/**
 * Prepares fleet's arm64 build for an x86-64 machine. A fake `uname` prints aarch64, so that the
 * executable unpacks itself as on a real arm64 machine. qemu then runs the unpacked Deno.
 */
export async function emulatedArm64(): Promise<EmulatedArm64> {
  const binary = fromRoot("dist/fleet-linux-aarch64");
  await compileFor("aarch64", binary);
  const folder = await Deno.makeTempDir({ prefix: "fleet-arm64-" });
  const remove = () => Deno.remove(folder, { recursive: true });
  try {
    const program = (path: string, script: string) =>
      Deno.writeTextFile(`${folder}/${path}`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    await Deno.mkdir(`${folder}/bin`);
    await program("bin/uname", "echo aarch64");
    const env = {
      FLEET_CACHE_DIR: `${folder}/cache`,
      PATH: `${folder}/bin:${Deno.env.get("PATH")}`,
    };
    // The executable unpacks its files and then fails, because this machine cannot run arm64
    // programs.
    await capture([binary, "--version"], { env });
    const names = await Array.fromAsync(Deno.readDir(`${folder}/cache`));
    const runtime = `cache/${names.find(({ name }) => name.startsWith("deno-"))!.name}`;
    await Deno.rename(`${folder}/${runtime}/deno`, `${folder}/deno`);
    await program(
      `${runtime}/deno`,
      `exec qemu-aarch64-static -L ${LIBRARIES} ${folder}/deno "$@"`,
    );
    // Update the checksum that agents verify, because `deno` has just been replaced by a script.
    await must(["sh", "-c", "cksum -- * | cksum >.complete"], { cwd: `${folder}/${runtime}` });
    return { binary, env, [Symbol.asyncDispose]: remove };
  } catch (error) {
    await remove();
    throw error;
  }
}
