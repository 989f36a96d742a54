import assert from "node:assert/strict";
import { GitServer } from "../../support/repos/git_server.ts";
import type { FleetLab } from "../support/fleet_lab.ts";
import type { Extra } from "../support/old_cluster.ts";

const STACK = "services: { web: { image: busybox:latest, command: sleep 9999, init: true } }\n";

/** Serves a repository for the cluster of an old release to follow. */
export async function oldRepo(
  lab: FleetLab,
  cleanup: AsyncDisposableStack,
  moreFiles: Readonly<Record<string, string>> = {},
): Promise<Extra> {
  const server = await GitServer.start(lab.host("h3").address, async (command) => {
    const { code, stderr } = await lab.host("h3").exec(command, { timeoutMs: 60_000 });
    assert.equal(code, 0, stderr);
  });
  cleanup.defer(() => server.close());
  await server.push({ "shop/compose.yaml": STACK, ...moreFiles });
  await Deno.writeTextFile(`${server.folder}/token`, server.token);
  return {
    script: `fleet repo add --token-file '${server.folder}/token' ${server.http}`,
    listing: "repo ls --format {{.Stack}}{{.Commit}}",
  };
}
