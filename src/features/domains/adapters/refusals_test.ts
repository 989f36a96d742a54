import assert from "node:assert/strict";
import { parseDomain } from "@/src/model/domains/domain.ts";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { Haproxy } from "./haproxy.ts";

/** Proxy tasks whose fake HAProxy refuses each configuration with the word "wrong". */
async function world() {
  const root = await Deno.makeTempDir();
  const listeners: Deno.Listener[] = [];
  const serving: Promise<void>[] = [];
  const read = (task: string, file = "haproxy.cfg") =>
    Deno.readTextFileSync(`${root}/${task}/${file}`);
  let [ExitCode, checks] = [0, 0];
  const engine: EngineApi = {
    socket: "/engine.sock",
    version: () => Promise.resolve("1.44"),
    request: async (_method, path) => {
      const task = /containers\/(\w+)/.exec(path)?.[1];
      if (task) [ExitCode, checks] = [Number(read(task, "next.cfg").includes("wrong")), checks + 1];
      return path.endsWith("/start")
        ? new Response("[ALERT] no")
        : Response.json({ Id: "e", ExitCode });
    },
  };
  const serve = async (task: string, listener: Deno.Listener) => {
    for await (using connection of listener) {
      const asked = new Uint8Array(1_000);
      await connection.read(asked);
      if (new TextDecoder().decode(asked).startsWith("add server")) {
        await connection.write(new TextEncoder().encode("Not now.\n\nNo such server.\n\n"));
        continue;
      }
      const name = /description (\w+)/.exec(read(task))![1];
      await connection.write(new TextEncoder().encode(`Description: ${name}\n`));
    }
  };
  const proxy = new Haproxy({ engine, folderOf: (id) => `${root}/${id}`, hasIPv6: () => false });
  const servers = new Map();
  return {
    servers,
    read,
    checks: () => checks,
    sites: (task: string) => read(task).match(/(?<=^backend )\S+\.lan\S*/gm) ?? [],
    apply(taskId: string, domains: readonly string[], config = "") {
      const sites = domains.map((one) => ({ ...parseDomain(one), serviceId: "s", service: "app" }));
      const state = {
        web: { proxy: "p", sites, config },
        certificates: new Map(),
        servers,
      };
      return proxy.apply({ taskId, containerId: taskId }, state, new AbortController().signal);
    },
    start(task: string) {
      assert.doesNotMatch(read(task), /wrong/);
      for (const socket of ["ctl", "all"]) {
        listeners.push(Deno.listen({ transport: "unix", path: `${root}/${task}/${socket}` }));
        serving.push(serve(task, listeners.at(-1)!).catch(() => {}));
      }
    },
    async [Symbol.asyncDispose]() {
      for (const listener of listeners) listener.close();
      await Promise.all(serving);
      await Deno.remove(root, { recursive: true });
    },
  };
}

const MIXED = ["a.lan", "b.lan", "b.lan/wrong", "c.lan", "wrong.lan"];

Deno.test("only a site that HAProxy refuses is left out, also after a restart", async () => {
  await using proxy = await world();
  await proxy.apply("t1", ["a.lan"]);
  proxy.start("t1");
  await assert.rejects(proxy.apply("t1", MIXED), /b\.lan of service app.*wrong\.lan/);
  assert.deepEqual(proxy.sites("t1"), ["a.lan", "c.lan"]);
  const checks = proxy.checks();
  await assert.rejects(proxy.apply("t1", MIXED));
  assert.equal(proxy.checks(), checks);
  await proxy.apply("t2", MIXED);
  assert.deepEqual(proxy.sites("t2"), ["a.lan", "c.lan"]);
  await proxy.apply("t1", ["a.lan", "b.lan"]);
  assert.deepEqual(proxy.sites("t1"), ["a.lan", "b.lan"]);
});

Deno.test("a new proxy starts from the last good configuration", async () => {
  await using proxy = await world();
  await proxy.apply("t1", ["a.lan"], "global\n  right");
  proxy.start("t1");
  await proxy.apply("t1", ["a.lan"], "global\n  right");
  await assert.rejects(proxy.apply("t1", ["a.lan"], "global\n  wrong"), /last good/);
  await proxy.apply("t2", ["a.lan"], "global\n  wrong");
  assert.equal(proxy.read("t2"), proxy.read("t1"));
});

Deno.test("after a failed start without a good configuration, the next proxy finds one", async () => {
  for (const config of ["", "global\n  wrong"]) {
    await using proxy = await world();
    await proxy.apply("t1", MIXED, config);
    await proxy.apply("t2", MIXED, config);
    proxy.start("t2");
    await assert.rejects(proxy.apply("t2", MIXED, config));
    assert.deepEqual(proxy.sites("t2"), ["a.lan", "c.lan"]);
  }
});

Deno.test("additions cannot replace the description by which fleet knows a running proxy", async () => {
  await using proxy = await world();
  await proxy.apply("t1", ["a.lan"], "global\n  description my proxy\n  maxconn 9");
  assert.doesNotMatch(proxy.read("t1"), /my proxy/);
  assert.match(proxy.read("t1"), /maxconn 9/);
});

Deno.test("a task that the running proxy does not take is a problem", async () => {
  await using proxy = await world();
  await proxy.apply("t1", ["a.lan"]);
  proxy.start("t1");
  proxy.servers.set("s", [{ name: "a".repeat(25), address: "10.0.0.2", drains: false }]);
  await assert.rejects(proxy.apply("t1", ["a.lan"]), /did not take a task.*Not now/);
});
