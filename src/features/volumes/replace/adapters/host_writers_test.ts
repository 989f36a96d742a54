import assert from "node:assert/strict";
import { needing } from "@/tests/support/needs.ts";
import type { EngineVolumes } from "../../inventory/adapters/engine_volumes.ts";
import { hostWrites } from "./host_writers.ts";

const engine = { containers: () => Promise.resolve([]) } as unknown as EngineVolumes;

/**
 * Mounts `$1` at `$2`, and keeps `$3` open until its input ends. The writer is a subshell, because
 * the agent's own children do not count.
 */
const WRITER = 'mount --bind "$1" "$2" && (exec 3>"$3"; echo open; read _); true';

needing("mount rights").test("a program that writes through another mount is found", async () => {
  const top = Deno.realPathSync(Deno.makeTempDirSync());
  const [folder, share] = [`${top}/app/däta`, `${top}/my share`];
  for (const path of [folder, share]) Deno.mkdirSync(path, { recursive: true });
  const data = [{ name: folder, folder, createdAt: "", labels: {}, isBound: true }];
  const found = async (source: string, file: string): Promise<string[]> => {
    const writer = new Deno.Command("unshare", {
      args: ["--mount", "sh", "-c", WRITER, "sh", source, share, `${share}/${file}`],
      stdin: "piped",
      stdout: "piped",
    }).spawn();
    const output = writer.stdout.getReader();
    try {
      await output.read();
      return (await hostWrites(engine, data, AbortSignal.timeout(60_000))).map(({ path }) => path);
    } finally {
      await Promise.all([writer.stdin.close(), output.cancel(), writer.status]);
    }
  };
  try {
    assert.deepEqual(await found(folder, "film"), [`${folder}/film`]);
    assert.deepEqual(await found(`${top}/app`, "däta/film"), [`${folder}/film`]);
    assert.deepEqual(await found(`${top}/app`, "film"), []);
  } finally {
    Deno.removeSync(top, { recursive: true });
  }
});
