/** The code paths whose work `speed_test.ts` limits. */
import { equal, fail } from "node:assert/strict";
import { serveConnection } from "@/src/api/front/front.ts";
import { silentLogger } from "@/src/base/log.ts";
import { NameIndex } from "@/src/core/network/names/names.ts";
import { TestCluster } from "@/src/core/raft/test_cluster.ts";
import { Scheduler } from "@/src/core/scheduler/scheduler.ts";
import type { Change } from "@/src/model/view.ts";
import { api } from "../scenario/cluster_api.ts";
import { storeOf } from "./schedule.ts";
import { decodeChanges, encodeChanges } from "../support/codec.ts";

const NOW = Date.UTC(2026, 0, 1);

/** Sets up each code path, and returns the functions that run them. */
export async function hotPaths(): Promise<Record<string, () => unknown>> {
  const waiting = storeOf(1_000, 2_000, {});
  const scheduler = new Scheduler();
  scheduler.resync(waiting);

  const cluster = new TestCluster(["1", "2", "3"]);
  cluster.elect("1");
  const text = "x".repeat(1_000);

  const changes = [...waiting.all("task")].slice(0, 400)
    .map((object): Change => ({ op: "update", table: "task", object }));

  const names = new NameIndex({
    networks: [{
      id: "n",
      name: "front",
      subnets: ["10.60.0.0/16"],
      services: Array.from({ length: 1_000 }, (_, i) => ({
        name: `service-${i}`,
        aliases: [],
        vips: [`10.60.${i >> 8}.${i & 255}`],
      })),
      endpoints: [{ owner: "task", names: ["box"], addresses: ["10.61.0.1"], serving: true }],
    }],
  });

  const { app, store } = api({ audits: false });
  const listed = changes.length + 100;
  store.apply(
    store.index + 1,
    [...waiting.all("task")].slice(0, listed).map((object) => ({
      op: "create",
      table: "task",
      object,
    })),
  );
  const list = async () => {
    const answer = await app(new Request("http://fleet/v1.41/tasks"));
    equal(((await answer.json()) as unknown[]).length, listed);
  };
  await list();

  let written = 0;
  const write = async () => {
    const goal = store.index + 50;
    const read = (buffer: Uint8Array) => {
      if (store.index === goal) return Promise.resolve(null);
      const body = JSON.stringify({ Name: `c${written++}`, Data: btoa(text.slice(0, 255)) });
      const head = `POST /v1.41/configs/create HTTP/1.1\r\nContent-Length: ${body.length}\r\n\r\n`;
      return Promise.resolve(new TextEncoder().encodeInto(head + body, buffer).written);
    };
    const client = {
      read,
      // Anything but "HTTP/1.1 2…" would make the client ask for ever.
      write: (bytes: Uint8Array) => bytes[9] === 50 ? Promise.resolve(bytes.length) : fail(),
      closeWrite: () => Promise.resolve(),
      close: () => {},
    };
    await serveConnection(client, { app, dialEngine: () => fail(), logger: silentLogger });
    equal(store.index, goal);
  };

  return {
    "place 2,000 tasks on 1,000 nodes": () =>
      equal(scheduler.schedule(waiting, NOW).changes.length, 2_000),
    "append 200 entries to the logs of three managers": () => {
      for (let i = 0; i < 200; i++) cluster.propose("1", text);
    },
    "encode and decode a log entry of 400 changes": () =>
      equal(decodeChanges(encodeChanges(changes)).length, changes.length),
    "answer 10,000 questions for names": () => {
      for (let i = 0; i < 10_000; i++) {
        const { kind } = names.answer("10.61.0.1", { name: `service-${i % 1_000}.`, type: "A" });
        equal(kind, "addresses");
      }
    },
    "list 500 tasks in the API": list,
    "take 50 writes from a client's connection into the store": write,
  };
}
