import assert from "node:assert/strict";
import { answerConnection } from "@/src/base/http/answer.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { ExchangeRequest } from "@/src/model/calls/exchange.ts";
import { api } from "../cluster_api.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";

/** Creates a cluster with one node. `answer` returns the node's answer to a request. */
function world(answer: (path: string, write: Write) => unknown) {
  const write: Write = (change) => {
    const tx = new Transaction(store, Date.now());
    change(tx);
    store.apply(store.index + 1, tx.changes());
  };
  const exchange = ({ path }: ExchangeRequest) =>
    Promise.resolve(
      answerConnection(resultLines(() => Promise.resolve().then(() => answer(path, write)))),
    );
  const { app, store } = api({ backend: { exchange } });
  write((tx) => {
    const node = tx.get("node", "node1")!;
    const Status = { ...node.Status, State: "ready" as const };
    tx.update("node", {
      ...node,
      Status,
      Description: { ...node.Description, Levels: levelsFor(FORMAT - 1), Volumes: {} },
    });
  });
  const ask = async (method: string, path: string) => {
    const response = await app(new Request(`http://fleet/fleet/volumes/${path}`, { method }));
    return `${response.status} ${await response.text()}`;
  };
  return { ask, store, write };
}
type Write = (change: (tx: Transaction) => void) => void;

Deno.test("a request for an unknown volume does not make the cluster forget data that just arrived", async () => {
  const { ask, store } = world((path, write) => {
    assert.equal(path, "volumes");
    write((tx) => tx.create("volume", { ID: "data", Places: [{ NodeID: "node1" }] }));
    return ["old"];
  });
  assert.match(await ask("GET", "other"), /^404 /);
  assert.deepEqual([...store.all("volume")].map(({ ID }) => ID).sort(), ["data", "old"]);
});

Deno.test("a replica's own volume is not removed by mistake while the service is stopped", async () => {
  const asked: string[] = [];
  const { ask, write } = world((path) => void asked.push(path));
  write((tx) => {
    const Mounts = [{ Type: "volume", Source: "data-{{.Task.Slot}}", Target: "/data" }] as const;
    const ContainerSpec = { Image: "db", Mounts: [...Mounts] };
    tx.create("service", { ID: "s", Spec: { Name: "db", TaskTemplate: { ContainerSpec } } });
    const Users = [{ Slot: "db.1", At: "2026-01-01T00:00:00Z" }];
    tx.create("volume", { ID: "data-1", Places: [{ NodeID: "node1", Users }] });
    tx.create("volume", { ID: "data-old", Places: [{ NodeID: "node1" }] });
  });
  assert.match(await ask("DELETE", "data-1"), /^409 .*volume data-1 belongs to db/);
  assert.deepEqual(asked, []);
  assert.match(await ask("DELETE", "data-old"), /^204/);
  assert.match(await ask("DELETE", "data-1?force=1"), /^204/);
});

Deno.test("a folder's path is one segment of a request, and must be plain", async () => {
  const { ask, write } = world(() => []);
  write((tx) => tx.create("volume", { ID: "/srv/my db", Places: [{ NodeID: "node1" }] }));
  assert.match(await ask("GET", "%2Fsrv%2Fmy%20db"), /^200 .*"Name":"\/srv\/my db"/);
  for (const bad of ["%2Fsrv%2F..%2Fdb", "%2F%2Fsrv", "%2Fsrv%00", "%2Fsrv/%2Fmove"]) {
    assert.match(await ask("GET", bad), /^400 .*malformed/, bad);
  }
});
