import assert from "node:assert/strict";
import { FakeAgent, refusal } from "../testing/fake_agent.ts";
import type { SeenRequest } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";

const FILE = "services: {web: {image: nginx:1}}\n";
const VERSIONS = [3, 2, 1].map((Version) => ({
  Version,
  Time: "2026-11-20T11:00:00Z",
  Author: "root (uid 0)",
}));

function answer({ path }: SeenRequest): unknown {
  if (path === "/fleet/stacks/shop/versions") return VERSIONS;
  if (path.startsWith("/fleet/stacks/shop/versions/")) return { File: `# ${path.at(-1)}\n${FILE}` };
  if (path === "/fleet/stacks/shop/plan") {
    return { Lines: ["service shop_web: changes"], Notes: [], Missing: [] };
  }
  if (path === "/fleet/stacks/shop/deploy") return { Version: 4, Services: [], Warnings: [] };
  return new Response('{"message":"page not found"}', { status: 404 });
}

async function stack(args: readonly string[], edit?: (text: string) => string) {
  await using agent = new FakeAgent(answer);
  const result = await runFleet(["stack", ...args], {
    host: agent.host,
    ...(edit ? { edit } : {}),
  });
  const sent = agent.writes.map(({ path, body }) => [path, (body as { File: string }).File]);
  return { ...result, sent };
}

Deno.test("the history lists versions with their authors, and prints one", async () => {
  const { out } = await stack(["history", "shop"]);
  assert.match(out, /^VERSION +DEPLOYED +BY +RESULT +WARNINGS\n3 +\S.* ago +root \(uid 0\) *\n/);
  assert.equal((await stack(["history", "shop", "2"])).out, `# 2\n${FILE}`);
  assert.equal((await stack(["history", "shop", "x"])).code, 2);
});

Deno.test("an edited file is planned, then deployed", async () => {
  const flags = ["--yes", "--detach", "shop"];
  const { out, sent, code } = await stack(
    ["edit", ...flags],
    (text) => text.replace("nginx:1", "nginx:2"),
  );
  assert.equal(code, 0);
  assert.equal(out, "service shop_web: changes\nDeployed shop, version 4\n");
  const changed = `# t\n${FILE.replace("nginx:1", "nginx:2")}`;
  assert.deepEqual(sent, [
    ["/fleet/stacks/shop/plan", changed],
    ["/fleet/stacks/shop/deploy", changed],
  ]);
  const same = await stack(["edit", ...flags]);
  assert.equal(same.out, "The file is unchanged.\n");
  assert.deepEqual(same.sent, []);
});

Deno.test("an edited file that is not deployed stays in the working directory", async () => {
  await using agent = new FakeAgent((request) =>
    request.path === "/fleet/stacks/shop/plan"
      ? refusal(400, "compose.yaml:2:1: unknown key")
      : answer(request)
  );
  const edit = (text: string) => `${text}x: 1\n`;
  const options = { host: agent.host, edit };
  const { code, err, env } = await runFleet(["stack", "edit", "shop"], options);
  assert.equal(code, 1);
  assert.match(err, /unknown key/);
  assert.match(err, /Your text is in \/work\/shop\.edited\.yaml/);
  // The suggested command omits the folder, because a shell would split a path that contains
  // spaces.
  assert.match(err, /fleet stack deploy -c shop\.edited\.yaml shop$/m);
  const kept = new TextDecoder().decode(env.written["/work/shop.edited.yaml"]);
  assert.equal(kept, edit(`# t\n${FILE}`));
  const files = { "/work/shop.edited.yaml": kept };
  const second = await runFleet(["stack", "edit", "shop"], { ...options, files });
  assert.deepEqual(Object.keys(second.env.written), ["/work/shop.edited-2.yaml"]);
});

Deno.test("a rollback deploys the version before, or the one that is named", async () => {
  const flags = ["--yes", "--detach", "shop"];
  assert.equal((await stack(["rollback", ...flags])).sent[1]![1], `# 2\n${FILE}`);
  assert.equal((await stack(["rollback", "--to", "1", ...flags])).sent[1]![1], `# 1\n${FILE}`);
});
