import assert from "node:assert/strict";
import { DataCluster } from "@/tests/support/data_cluster.ts";
import type { Backend } from "@/src/api/backend.ts";
import type { Duplex } from "@/src/base/duplex.ts";
import { desiredStack } from "@/src/core/stack/convert/desired.ts";
import { load } from "@/src/core/stack/test_support.ts";
import type { ExchangeRequest } from "@/src/model/calls/exchange.ts";
import type { View } from "@/src/model/view.ts";
import { missingVolumes } from "./external_volumes.calls.ts";
import { nodeLink } from "@/src/api/node_answer.ts";

function world(faults: Record<string, "fails" | "hangs"> = {}) {
  const cluster = new DataCluster(["h1", "h2", "h3"]);
  const backend = {
    read: (read: (view: View) => unknown) => Promise.resolve({ value: read(cluster.store) }),
    exchange: ({ nodeId = "" }: ExchangeRequest, signal: AbortSignal) =>
      new Promise((resolve, reject) => {
        if (signal.aborted || faults[nodeId] === "fails") return reject(new Error("no answer"));
        if (faults[nodeId]) return signal.addEventListener("abort", reject);
        resolve(answering({ Result: [...cluster.disks.get(nodeId)!.values()] }));
      }),
  } as unknown as Backend;
  const missing = (names: string[], signal = new AbortController().signal) =>
    missingVolumes(nodeLink(backend), names, signal);
  return { cluster, missing };
}

function answering(line: unknown): Partial<Duplex> {
  const body = `${JSON.stringify(line)}\n`;
  let rest = `HTTP/1.1 200 OK\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
  return {
    read(buffer) {
      const { written } = new TextEncoder().encodeInto(rest, buffer);
      rest = rest.slice(written);
      return Promise.resolve(written || null);
    },
    close() {},
  };
}

Deno.test("a volume is missing if neither the table nor an engine has it", async () => {
  const { cluster, missing } = world();
  cluster.put("h2", "empty", { isEmpty: true });
  cluster.put("h3", "nfs", { isShared: true });
  assert.deepEqual(await missing(["empty", "nfs", "ledger", "ledger", "v{{.Task.Slot}}"]), [
    'no node has the external volume ledger: run docker volume create ledger on a node, or remove "external"',
  ]);
});

Deno.test("the table knows the volumes of a lost node, and silent nodes are named", async () => {
  const { cluster, missing } = world({ h3: "fails" });
  cluster.put("h2", "known");
  await cluster.run();
  cluster.lose("h2");
  const sentences = await missing(["known", "ledger"]);
  assert.equal(sentences.length, 1);
  assert.match(sentences[0]!, /ledger was not found, but h2, h3 did not answer/);
});

Deno.test("the wait for a node ends when all volumes are found, or the caller gives up", async () => {
  const { cluster, missing } = world({ h1: "hangs" });
  cluster.put("h2", "ledger");
  assert.deepEqual(await missing(["ledger"]), []);
  await assert.rejects(missing(["other"], AbortSignal.abort()), { name: "AbortError" });
});

Deno.test("a stack lists the external volumes that its services mount", async () => {
  const { file } = await load(`
services:
  web: {image: a, volumes: ["old:/a", "old:/b", "own:/c", "/d"]}
  db: {image: a, volumes: ["plain:/a"]}
volumes: {old: {external: true, name: ledger}, plain: {external: true}, own: {}, unused: {external: true}}
`);
  assert.deepEqual(desiredStack("s", file).externalVolumes, [
    { service: "s_db", name: "plain" },
    { service: "s_web", name: "ledger" },
  ]);
});
