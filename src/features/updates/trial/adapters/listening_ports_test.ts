import assert from "node:assert/strict";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { portsOf, readOwnPorts } from "./listening_ports.ts";

Deno.test("a port belongs to the process that listens, not to all in its network", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const has = async (pid: number) =>
    (await portsOf(Deno.pid, [`${pid}`])).includes(`${listener.addr.port}/tcp`);
  assert.deepEqual([await has(Deno.pid), await has(Deno.ppid)], [true, false]);
});

Deno.test("one poll of many containers reads the machine's processes once", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const port = `${listener.addr.port}/tcp`;
  const request = async (_: string, path: string) => {
    const Id = path.split("/")[2];
    return Response.json({
      Id,
      State: { Pid: Deno.pid },
      Config: { ExposedPorts: { [port]: {} } },
    });
  };
  const ask = (id: string) =>
    readOwnPorts({ request } as unknown as EngineApi, id, new AbortController().signal);

  // This process plays the container `web`.
  let readings = 0;
  const { readTextFile } = Deno;
  using cleanup = new DisposableStack();
  cleanup.defer(() => Deno.readTextFile = readTextFile);
  Deno.readTextFile = async (path) => {
    if (path !== `/proc/${Deno.pid}/cgroup`) return await readTextFile(path);
    readings++;
    return "0::/docker/web\n";
  };

  const answers = await Promise.all(["web", "worker1", "worker2"].map(ask));
  assert.deepEqual(answers.map((ports) => ports?.Listening), [[port], [], []]);
  assert.equal(readings, 1);
  await ask("web");
  assert.equal(readings, 2, "the next poll sees new processes");
});
