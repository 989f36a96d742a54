import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { withFleetLab } from "../support/fleet_lab.ts";

Deno.test("the next leader reports a dead leader with its services in one message", async () => {
  await withFleetLab("notify", 3, async (lab) => {
    const messages: { title: string; message: string }[] = [];
    const pingers = new Set<string>();
    const hostname = lab.lab.layout.gateway;
    await using server = Deno.serve(
      { hostname, port: 0, onListen() {} },
      async (request, { remoteAddr }) => {
        if (request.method === "GET") pingers.add(remoteAddr.hostname);
        else messages.push(await request.json());
        return new Response("OK");
      },
    );
    const url = `http://${hostname}:${server.addr.port}`;
    const run = (line: string, host = "h2") => lab.fleet(host, ...line.split(" ").slice(1));
    await lab.form({ managers: 3 });
    assert.match(await run(`fleet notify add ntfy ${url}/alerts`), /accepted a test message/);
    await run(`fleet notify add ping ${url}/key`);
    await run("fleet notify test ntfy");
    assert.match(await run("fleet notify ls"), /ntfy +works[^]*ping +works/);
    assert.equal(messages.splice(0).length, 2);

    // Nothing listens on this port of the lab's hosts.
    const mail = "notify add email smtp://127.0.0.1:2525 --from a@a.test --to b@a.test";
    const { code, stderr } = await lab.try("h2", ...mail.split(" "));
    assert.equal(code, 1);
    assert.match(stderr, /email: the server refuses the connection/);
    await run("fleet notify rm email");

    const create = "fleet service create -d --no-resolve-image --constraint node.hostname==h1";
    await run(`${create} --name db --mount src=db,dst=/data busybox sleep 1000`);
    await run(`${create} --name web busybox sleep 1000`);
    for (const name of ["db", "web"]) await lab.converged(name, 1);
    await lab.host("h1").crash();
    await until("a message", () => messages.length > 0, 120_000);
    assert.match(messages[0]!.title, /^h1: /);
    assert(pingers.size > 1);
    await until("an empty outbox", async () => /ntfy .* ago +0/.test(await run("fleet notify ls")));
    assert.equal(messages.length, 1);
  });
});
