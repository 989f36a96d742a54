import assert from "node:assert/strict";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { capture } from "@/src/adapters/lab_hosts/process.ts";

const CLIENT_TIMEOUT_MS = 120_000;

/**
 * Runs the Docker client that matches the host's engine version, and returns its output. `folder`
 * is the working directory. This function also writes a `config.json` into `folder`. The file tells
 * newer clients where to find their plugins for `build` and `compose`.
 */
export async function ownClient(host: LabHost, folder: string, ...args: string[]): Promise<string> {
  const plugins = `${host.layout.engine}/cli-plugins`;
  await Deno.writeTextFile(
    `${folder}/config.json`,
    JSON.stringify({ cliPluginsExtraDirs: [plugins] }),
  );
  const [verb = "", ...rest] = args;
  const hasPlugin = await Deno.stat(`${plugins}/docker-${verb}`).then(() => true, () => false);
  const program = verb === "compose" && !hasPlugin
    ? ["docker-compose"]
    : [`${host.layout.engine}/bin/docker`, verb];
  const { code, stdout, stderr } = await capture([...program, ...rest], {
    cwd: folder,
    env: { ...host.env(), DOCKER_CONFIG: folder, DOCKER_BUILDKIT: "1" },
    timeoutMs: CLIENT_TIMEOUT_MS,
  });
  assert.equal(code, 0, stderr);
  return stdout;
}
