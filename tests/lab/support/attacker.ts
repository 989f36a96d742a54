/**
 * Helpers that simulate an attacker who can reach a manager's ports or has stolen a node's files.
 */
import * as net from "node:net";
import * as tls from "node:tls";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";
import { createKeyAndCsr } from "@/src/adapters/crypto/certificate_request.ts";
import { realClock } from "@/src/adapters/host/real_clock.ts";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { connectAnonymously, rpcDialer } from "@/src/adapters/rpc/client.ts";
import { MANAGER_SERVER_NAME, PROTOCOL } from "@/src/adapters/rpc/limits.ts";
import { BatchEncoder } from "@/src/core/raft/message_codec.ts";
import { sendSnapshot } from "@/src/adapters/rpc/raft_snapshot_stream.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { Append } from "@/src/core/raft/message.ts";
import type { RpcCaller, TlsCredentials } from "@/src/model/calls/rpc.ts";

/** The credentials on a node's disk. */
export async function stolen(host: LabHost): Promise<TlsCredentials & { readonly nodeId: string }> {
  const read = (name: string) => Deno.readTextFile(`${host.layout.dataDir}/${name}`);
  const { nodeId } = JSON.parse(await read("node.json")) as { nodeId: string };
  return {
    nodeId,
    caPem: await read("ca.crt"),
    certPem: await read("node.crt"),
    keyPem: await read("node.key"),
  };
}

/** Connects to port 2377 of `host` with stolen credentials. */
export async function dial(host: LabHost, credentials: TlsCredentials): Promise<RpcCaller> {
  const { clusterId } = JSON.parse(
    await Deno.readTextFile(`${host.layout.dataDir}/node.json`),
  ) as { clusterId: string };
  const source = { current: () => credentials, onChange: () => () => {} };
  return await rpcDialer({ credentials: source, clusterId, clock: realClock })
    .connect(`${host.address}:2377`);
}

export function dialAnonymously(host: LabHost): Promise<RpcCaller> {
  return connectAnonymously(`${host.address}:2377`, { clock: realClock, caPem: "unverified" });
}

/** Tries to join once; returns the manager's answer or its refusal. */
export async function tryToJoin(
  host: LabHost,
  token: string,
  request: { readonly csr?: string; readonly [field: string]: unknown } = {},
): Promise<{ readonly nodeId?: string; readonly role?: string; readonly refusal?: FleetError }> {
  const caller = await dialAnonymously(host);
  try {
    const body = { csr: createKeyAndCsr().csrPem, token, ...request };
    return await caller.call("ca.issue", body) as { nodeId: string; role: string };
  } catch (error) {
    if (error instanceof FleetError) return { refusal: error };
    throw error;
  } finally {
    caller.close();
  }
}

/** Higher than any term in the tests. */
const FORGED_TERM = 99;

/**
 * Sends two forged Raft messages to the node `to`. In both, the node `from` poses as the leader.
 * One is an append with a later term; the other is a snapshot with `from` as the only member.
 * Returns the error with which `to` refuses the messages.
 * @throws when the messages are accepted
 */
export async function pretendToLead(
  caller: RpcCaller,
  from: string,
  to: string,
  hello: { readonly joinedIndex: number; readonly starts: number; readonly name: string },
): Promise<FleetError> {
  const stream = caller.open("raft.messages", { hello });
  const batch = new BatchEncoder(from, to);
  const append: Append = {
    ...{ type: "append", from, to, term: FORGED_TERM, prevIndex: 0, prevTerm: 0, entries: [] },
    ...{ commit: 0, expect: 0 },
  };
  batch.add(append);
  await stream.send(batch.take()).catch(() => {});
  const meta = { index: 1_000_000, term: FORGED_TERM, conf: { voters: [from], learners: [] } };
  const snapshot = { meta, data: new Uint8Array(100) };
  const sent = await sendSnapshot(
    caller,
    { type: "snapshot", from, to, term: FORGED_TERM, snapshot },
    realClock,
  ).then(() => true, () => false);
  if (sent) throw new Error("the snapshot was taken");
  try {
    for await (const _ of stream) { /* Skip the manager's hello and answers. */ }
  } catch (error) {
    if (error instanceof FleetError) return error;
    throw error;
  }
  throw new Error("the stream ended without a refusal");
}

/** Opens a raw TLS connection to port 2377, over which the test can send arbitrary bytes. */
export async function rawTls(
  host: LabHost,
  own?: Pick<TlsCredentials, "certPem" | "keyPem">,
): Promise<tls.TLSSocket> {
  const socket = tls.connect({
    host: host.address,
    port: 2377,
    servername: MANAGER_SERVER_NAME,
    ALPNProtocols: [PROTOCOL],
    rejectUnauthorized: false,
    ...(own ? { cert: own.certPem, key: own.keyPem } : {}),
  });
  socket.on("error", () => {});
  socket.resume();
  await new Promise<void>((resolve) => {
    socket.once("secureConnect", () => resolve());
    socket.once("close", () => resolve());
  });
  return socket;
}

/** Opens a TCP connection that sends nothing; resolves when it is open or was refused. */
export async function halfOpen(host: LabHost): Promise<net.Socket> {
  const socket = net.connect(2377, host.address);
  socket.on("error", () => {});
  socket.resume();
  await new Promise<void>((resolve) => {
    socket.once("connect", () => resolve());
    socket.once("close", () => resolve());
  });
  return socket;
}

/**
 * Sends bytes to the API's socket. Returns everything that arrives until the connection closes or
 * is silent for a second.
 */
export async function rawHttp(host: LabHost, bytes: string | Uint8Array): Promise<string> {
  const socket = net.connect(host.layout.fleetSocket);
  let said = "";
  const ended = new Promise<void>((resolve) => {
    let timer = setTimeout(resolve, 1_000);
    socket.on("data", (chunk: Uint8Array) => {
      said += new TextDecoder("latin1").decode(chunk);
      clearTimeout(timer);
      timer = setTimeout(resolve, 1_000);
    });
    socket.once("close", () => {
      clearTimeout(timer);
      resolve();
    });
    socket.on("error", () => {});
  });
  socket.write(typeof bytes === "string" ? Uint8Array.from(bytes, (c) => c.charCodeAt(0)) : bytes);
  await ended;
  socket.destroy();
  return said;
}

/** Resident memory of a process in MiB. */
export function memoryOf(pid: number): number {
  const line = /^VmRSS:\s+(\d+) kB/m.exec(Deno.readTextFileSync(`/proc/${pid}/status`));
  return Number(line?.[1] ?? 0) / 1024;
}

/** Returns the error with which the peer refuses a call. */
export async function refusal(
  caller: RpcCaller,
  route: string,
  body: unknown = {},
): Promise<FleetError> {
  try {
    const answer = await caller.call(route, body, { timeoutMs: 60_000 });
    throw new Error(`${route} was answered: ${JSON.stringify(answer)}`);
  } catch (error) {
    if (error instanceof FleetError) return error;
    throw error;
  }
}

/** The first message of a session, as a node of this version sends it. */
export const hello = (Hostname: string) => (
  { type: "hello", description: { Hostname, Levels: OWN_LEVELS } }
);
