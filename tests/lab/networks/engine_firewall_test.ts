/**
 * Firewall rules that block packets to the mesh, tested with a fake engine in a separate network
 * namespace.
 */
import assert from "node:assert/strict";
import { inNetworkNamespace } from "../support/in_namespace.ts";

const PROGRAM = `
const { OverlayHost } = await import(Deno.args[0]);
const { EngineError } = await import(
  Deno.args[0].replace("network/overlay_host.ts", "docker/engine_error.ts"),
);
const run = async (line) => {
  const { success } = await new Deno.Command("sh", { args: ["-c", line] }).output();
  if (!success) throw new Error(line);
};
const engine = {
  socket: "none",
  request: (method) => method === "GET"
    ? Promise.resolve(Response.json([]))
    : Promise.reject(new EngineError(403, "network ingress has active endpoints")),
};
const host = new OverlayHost(engine, { observe: () => Promise.resolve(undefined) });
const signal = AbortSignal.timeout(60_000);
const open = () => host.openMesh("fl-9", ["fl-9+"], signal).then(() => "open", ({ message }) => message);
await run("ip link add fl-9 type bridge; iptables -P FORWARD DROP");
// An engine that has changed to nftables leaves this jump behind.
await run("iptables -N DOCKER-USER; iptables -A FORWARD -j DOCKER-USER");
const before = (await host.observe(signal)).engineFilters;
const said = [await open()];
await run("nft add table ip docker-bridges");
const after = (await host.observe(signal)).engineFilters;
said.push(await open());
await run("iptables -P FORWARD ACCEPT");
said.push(await open());
const removal = { op: "remove-engine-network", engineId: "e1", name: "ingress", network: "n1" };
const [failure] = await host.execute([removal], signal);
console.log(JSON.stringify({ before, after, said, removal: failure.reason }));
`;

Deno.test("a node reports rules that keep packets from the mesh, if the engine filters by nftables", async () => {
  assert.deepEqual(await inNetworkNamespace(PROGRAM, "src/adapters/network/overlay_host.ts"), {
    before: false,
    after: true,
    said: [
      "open",
      "the Docker Engine filters by nftables, but iptables still drops all forwarded packets: run iptables -P FORWARD ACCEPT",
      "open",
    ],
    removal:
      "the engine's network has to be recreated, but containers are using it: disconnect your own (docker network disconnect ingress CONTAINER), or drain this node once (fleet node drain)",
  });
});
