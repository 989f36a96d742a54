import assert from "node:assert/strict";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { FakeAgent, refusal } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";

Deno.test("logs finds a stack and the folder's project, and continues after a failure", async () => {
  const services = ["shop_bad", "shop_db", "shop_web", "wiki_web"].map((Name) => ({
    ID: Name,
    Spec: {
      Name,
      Labels: { [STACK_LABEL]: Name.slice(0, 4) },
      TaskTemplate: { ContainerSpec: { TTY: true } },
    },
  }));
  await using agent = new FakeAgent(({ path }) => {
    if (path.includes("bad")) return refusal(501, "its log driver keeps nothing");
    return path === "/services" ? services : new Response(`${path.split("/")[2]}\n`);
  });
  const logs = async (...words: string[]) => {
    const files = { "compose.yaml": "name: shop\nservices: {}\n" };
    const { code, out } = await runFleet(["logs", ...words], { host: agent.host, files });
    return [code, ...out.trim().split("\n").sort()];
  };
  assert.deepEqual(await logs(), [1, "shop_db", "shop_web"]);
  assert.deepEqual(await logs("-f", "web", "wiki", "wiki_web"), [0, "shop_web", "wiki_web"]);
});

Deno.test("logs shows what the nodes have saved of a project that is down", async () => {
  const ids = ["node.id=h1", "service.id=shop_web", "task.id=t1"];
  const line = `${ids.map((id) => `com.docker.swarm.${id}`).join()} bye\n`;
  await using agent = new FakeAgent(({ path }) => {
    if (path === "/services" || path === "/nodes") return [];
    if (!/^\/fleet\/saved\/shop(_web)?\/logs$/.test(path)) return undefined;
    return new Response(`\x01\0\0\0\0\0\0${String.fromCharCode(line.length)}${line}`);
  });
  const files = { "compose.yaml": "name: shop\nservices: {}\n" };
  const logs = (...words: string[]) => runFleet(["logs", ...words], { host: agent.host, files });
  for (const words of [[], ["shop"], ["web"]]) {
    const { code, out, err } = await logs(...words);
    assert.deepEqual([code, out], [0, "shop_web.t1@h1    | bye\n"]);
    assert.match(err, /does not run. These are the last lines/);
  }
  assert.match((await logs("db")).err, /no such service, stack or task: db/);
});
