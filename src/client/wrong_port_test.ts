import assert from "node:assert/strict";
import { Routes } from "../adapters/rpc/routes.ts";
import { startLab } from "../adapters/rpc/test_support.ts";
import { DASHBOARD_HEADER } from "../model/cluster/dashboard.ts";
import { needing } from "@/tests/support/needs.ts";
import { connect, type Send } from "./client.ts";
import { clientTls } from "./client_tls.ts";

const withToken = () => ({ token: "secret" });
const WAY_OUT = ": use ssh://USER@MACHINE, or the port of the agent's --tcp-addr (usually 2376)";

async function failureAt(host: string, send?: Send): Promise<string> {
  const client = connect(host, withToken, undefined, send);
  try {
    return await client.post("/fleet/stacks").then(() => "", (error) => error.message);
  } finally {
    client.close();
  }
}

needing("openssl").test("the cluster's port is named, whatever its number", async () => {
  await using lab = await startLab(new Routes());
  const host = `tcp://${lab.address}`;
  assert.equal(await failureAt(host), `${host} is the cluster's port, and not the API${WAY_OUT}`);
});

Deno.test("the dashboard is not taken for an agent that needs an upgrade", async () => {
  const init = { status: 404, headers: { [DASHBOARD_HEADER]: "true" } };
  const send = () => Promise.resolve(Response.json({ message: "page not found" }, init));
  assert.equal(
    await failureAt("tcp://h1:8443", send),
    `tcp://h1:8443 is the dashboard's port, and not the API${WAY_OUT}`,
  );
});

Deno.test("a port without TLS is named", async () => {
  const options = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
  await using server = Deno.serve(options, () => new Response());
  const host = `tcp://127.0.0.1:${server.addr.port}`;
  assert.equal(
    await failureAt(host),
    `${host} answers without TLS, so it is not the API${WAY_OUT}`,
  );
});

Deno.test("at fleet's other ports, the advice is not about certificates", async () => {
  const send = () => Promise.reject(new Error("invalid peer certificate: UnknownIssuer"));
  assert.match(await failureAt("tcp://h1:2380", send), /usually the dashboard's port.*ssh:/);
  assert.match(await failureAt("tcp://h1:2376", send), /invalid peer certificate/);
  const env = { variable: () => undefined, readFile: () => Promise.reject() };
  await assert.rejects(clientTls("tcp://h1:2377", env), /usually the cluster's port.*ssh:/);
  await assert.rejects(clientTls("tcp://h1:2376", env), /FLEET_CERT_PATH/);
});
