import { equal, fail, ok } from "node:assert/strict";
import { serveConnection } from "../../src/api/front/front.ts";
import { silentLogger } from "../../src/base/log.ts";
import { NameIndex } from "../../src/core/network/names/names.ts";
import { TestCluster } from "../../src/core/raft/test_cluster.ts";
import { Scheduler } from "../../src/core/scheduler/scheduler.ts";
import type { Change } from "../../src/model/view.ts";
import { api } from "../scenario/cluster_api.ts";
import { storeOf } from "./schedule.ts";
import { decodeChanges, encodeChanges } from "../support/codec.ts";

/**
 * The expected time of each code path, as a multiple of the time of {@link fixedWork} in the same
 * run. After a change that makes a path slower or faster on purpose, update its figure here. The
 * failure message contains the new figure, and a run with `SHOW=1` prints it.
 */
const EXPECTED = {
  "place 2,000 tasks on 1,000 nodes": 1,
  "append 200 entries to the logs of three managers": 0.45,
  "encode and decode a log entry of 400 changes": 0.75,
  "answer 10,000 questions for names": 1.2,
  "list 500 tasks in the API": 0.5,
  "take 50 writes from a client's connection into the store": 2.2,
} as const;
type Path = keyof typeof EXPECTED;

/** The test fails if a code path takes more than this multiple of its expected time. */
const MAX_SLOWDOWN = 1.5;
const WARM_UP_ROUNDS = 50;
const LEAST_ROUNDS = 100;
/**
 * How long to keep running extra rounds while a path seems too slow. The fastest round is the
 * result, and on a busy machine it can take many rounds to get an undisturbed one.
 */
const LONGEST_MS = 8_000;

const NOW = Date.UTC(2026, 0, 1);

/** The baseline for all paths: work with objects, text, maps and sorting, but no fleet code. */
function fixedWork(): void {
  const items = Array.from({ length: 2_000 }, (_, i) => ({
    id: `item${(i * 7_919) % 2_000}`,
    labels: { zone: "abc"[i % 3], rack: String(i % 40) },
    size: i,
  }));
  const read = JSON.parse(JSON.stringify(items)) as typeof items;
  const byId = new Map(read.map((item) => [item.id, item]));
  const sorted = [...byId.values()].sort((a, b) => a.id < b.id ? -1 : 1);
  equal(sorted.length, 2_000);
}

/** Sets up each code path under test, and returns the functions to time. */
async function paths(): Promise<Record<Path, () => unknown>> {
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

  const { app, store } = api();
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

Deno.test("no hot path has become slower by half", async () => {
  const work = Object.entries({ fixed: fixedWork, ...await paths() });
  const best = new Map<string, number>();
  /** Returns each code path's best time, as a multiple of the best time of `fixedWork`. */
  const measured = () =>
    Object.entries(EXPECTED).map(([name, expected]) => {
      const ratio = best.get(name)! / best.get("fixed")!;
      return { name, ratio, isSlow: ratio > expected * MAX_SLOWDOWN };
    });
  const end = performance.now() + LONGEST_MS;
  for (let round = 0;; round++) {
    for (const [name, run] of work) {
      const at = performance.now();
      await run();
      const took = performance.now() - at;
      if (round >= WARM_UP_ROUNDS) best.set(name, Math.min(best.get(name) ?? Infinity, took));
    }
    if (round < WARM_UP_ROUNDS + LEAST_ROUNDS) continue;
    if (performance.now() > end || !measured().some(({ isSlow }) => isSlow)) break;
  }
  const told = measured().map(({ name, ratio }) => `${name}: ${ratio.toFixed(2)}`).join("\n");
  if (Deno.env.has("SHOW")) console.log(`fixed work: ${best.get("fixed")!.toFixed(2)} ms\n${told}`);
  const slow = measured().filter(({ isSlow }) => isSlow).map(({ name }) => name);
  ok(slow.length === 0, `slower than before: ${slow.join(", ")}. Measured:\n${told}`);
});
