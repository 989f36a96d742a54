/** Deploys a checkout with the real reader and API routes, and reads the records. */
import assert from "node:assert/strict";
import type { Host } from "@/src/features/node_part.ts";
import { OwnRepos } from "@/src/features/repos/wiring/tools.ts";
import { fileReader } from "@/src/wiring/file_reader.ts";
import { world } from "../access/accounts_world.ts";

const VERSIONS = "/fleet/stacks/shop/versions";

Deno.test("a refused commit has a record with its reason and warnings", async () => {
  const { app, root, as } = await world();
  const dataDir = await Deno.makeTempDir();
  const api = () => async (request: Request) =>
    request.url.endsWith("/info")
      ? Response.json({ Swarm: { ControlAvailable: true } })
      : await app(request);
  const socket = `${dataDir}/socket`;
  const server = Deno.serve({ path: socket, onListen() {} }, api());
  const tools = new OwnRepos({ options: { dataDir, socket }, env: {}, api } as unknown as Host);
  const { signal: leading } = new AbortController();
  const access = { id: "r", url: "", secrets: {} };
  const stack = { name: "shop", folder: "" };
  const job = { access, stack, leading, repo: "home", commit: "c1", prune: false, all: false };
  const recordOf = async (text: string) => {
    await Deno.writeTextFile(`${dataDir}/repos/r/compose.yaml`, text);
    await assert.rejects(tools.plan(job, false));
    await assert.rejects(tools.deploy(job, leading, () => {}));
    const { Version, Result, Reason, Warnings } = await root("GET", `${VERSIONS}/latest/record`);
    return [Version, Result, Reason, ...Warnings].join(" | ");
  };
  try {
    await Deno.mkdir(`${dataDir}/repos/r`, { recursive: true });
    assert.match(await recordOf("services: ["), /^1 \| aborted \| compose.yaml:1/);
    assert.match((await as("deployer")("GET", `${VERSIONS}/1`)).text, /was not kept/);
    assert.match(
      await recordOf(`services: {web: {image: x, networks: [lan], environment: [A=$PASSWORD]}}
networks: {lan: {external: true}}`),
      /^2 \| aborted \| .*lan.* \| .*PASSWORD.* not set/,
    );
  } finally {
    await fileReader.release();
    await server.shutdown();
    await Deno.remove(dataDir, { recursive: true });
  }
});
