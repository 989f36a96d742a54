import assert from "node:assert/strict";
import type { Applied } from "../../model/view.ts";
import { type ClusterEvent, eventsOf } from "./cluster_event.ts";
import { EventHistory, MAX_HISTORY } from "./event_history.ts";
import { isWanted, readEventQuery } from "./event_query.ts";
import { mergeEvents } from "./merge_events.ts";

const query = (given: Record<string, string>) => readEventQuery((name) => given[name]);
const filtered = (filters: object) => query({ filters: JSON.stringify(filters) });

function event(seconds: number, more: Partial<ClusterEvent> = {}): ClusterEvent {
  return {
    Type: "service",
    Action: "update",
    Actor: { ID: "abc123", Attributes: { name: "web", "replicas.new": "3" } },
    scope: "swarm",
    time: seconds,
    timeNano: seconds * 1e9,
    ...more,
  };
}

Deno.test("filters: values of a key are alternatives, all keys must match, actors match by the beginning of id or name", () => {
  const web = event(1);
  for (
    const yes of [
      {},
      { type: ["node", "service"] },
      { type: { service: true } },
      { type: [], event: {}, service: [] },
      { event: ["update"], scope: ["swarm"] },
      { service: ["we"] },
      { service: ["abc"] },
      { container: ["web"] },
      { label: ["name=web", "replicas.new"] },
    ]
  ) assert.ok(isWanted(web, filtered(yes)), JSON.stringify(yes));
  for (
    const no of [
      { type: ["node"] },
      { type: ["service"], event: ["create"] },
      { scope: ["local"] },
      { service: ["eb"] },
      { label: ["name=web", "gone"] },
      { image: ["busybox"] },
    ]
  ) assert.ok(!isWanted(web, filtered(no)), JSON.stringify(no));
});

Deno.test("malformed filters and times count as absent, because the engine refuses them", () => {
  assert.deepEqual(query({ since: "yesterday", until: "-", filters: "{" }), {
    sinceNs: undefined,
    untilNs: undefined,
    filters: new Map(),
  });
});

function watched(): { history: EventHistory; happen: (name: string, atMs: number) => void } {
  let listener: (changes: readonly Applied[]) => void = () => {};
  const history = new EventHistory(
    {
      watch: (given) => {
        listener = given;
        return () => {};
      },
    },
    () => 0,
    [],
  );
  const happen = (name: string, atMs: number) => {
    const at = new Date(atMs).toISOString();
    const object = { ID: name, Spec: { Name: name }, CreatedAt: at, UpdatedAt: at };
    listener([{ table: "secret", op: "create", object } as unknown as Applied]);
  };
  return { history, happen };
}

const names = (events: readonly ClusterEvent[]) => events.map(({ Actor }) => Actor.ID);

Deno.test("the history returns events within the requested time, and is bounded", () => {
  const { history, happen } = watched();
  happen("a", 1_000);
  happen("b", 2_000);
  happen("c", 3_000);
  assert.deepEqual(names(history.past(query({}))), []);
  assert.deepEqual(names(history.past(query({ since: "2" }))), ["b", "c"]);
  assert.deepEqual(names(history.past(query({ since: "0", until: "2.5" }))), ["a", "b"]);
  assert.deepEqual(names(history.past(query({ until: "2.5" }))), ["a", "b"]);
  for (let i = 0; i < MAX_HISTORY; i++) happen(`n${i}`, 4_000 + i);
  const all = names(history.past(query({ since: "0" })));
  assert.equal(all.length, MAX_HISTORY);
  assert.equal(all[0], "n0");
});

Deno.test("a long history and thousands of events at once arrive complete", async () => {
  const { history, happen } = watched();
  for (let i = 0; i < MAX_HISTORY; i++) happen(`old${i}`, 1_000 + i);
  const asked = query({ since: "0" });
  let aborted = false;
  let engine!: ReadableStreamDefaultController<Uint8Array>;
  const merged = mergeEvents({
    engine: new ReadableStream({ start: (controller) => void (engine = controller) }),
    past: history.past(asked),
    follow: (listener) => history.follow(asked, listener),
    abort: () => aborted = true,
  });
  for (let i = 0; i < 10_000; i++) happen(`new${i}`, 9_000 + i);
  engine.close();
  const seen = (await new Response(merged).text()).trim().split("\n");
  assert.equal(aborted, false);
  assert.equal(seen.length, MAX_HISTORY + 10_000);
  assert.match(seen.at(-1) ?? "", /new9999/);
});

Deno.test("past events of engine and cluster are sorted by time, and new ones follow as they happen", async () => {
  const { history, happen } = watched();
  happen("early", 1_000);
  happen("late", 3_000);
  const asked = query({ since: "0" });
  const line = (name: string, seconds: number) =>
    new TextEncoder().encode(`{"name":"${name}","timeNano":${seconds * 1e9}}\n`);
  let engine!: ReadableStreamDefaultController<Uint8Array>;
  const merged = mergeEvents({
    engine: new ReadableStream({
      start(controller) {
        engine = controller;
      },
    }),
    past: history.past(asked),
    follow: (listener) => history.follow(asked, listener),
    abort: () => {},
  });
  const [half, rest] = [line("two", 2).subarray(0, 5), line("two", 2).subarray(5)];
  engine.enqueue(half);
  engine.enqueue(rest);
  engine.enqueue(line("four", 4));
  const reader = merged.getReader();
  const next = async () => {
    const { value } = await reader.read();
    return /"(?:name|ID)":"(\w+)"/.exec(new TextDecoder().decode(value))?.[1];
  };
  assert.deepEqual([await next(), await next(), await next(), await next()], [
    "early",
    "two",
    "late",
    "four",
  ]);
  happen("now", 5_000);
  assert.equal(await next(), "now");
  engine.close();
  assert.equal(await next(), undefined);
});

Deno.test("an engine event that never ends closes the merged stream, and is not passed on", async () => {
  const piece = new Uint8Array(1024 * 1024).fill(32);
  const merged = mergeEvents({
    engine: new ReadableStream<Uint8Array>({
      start: (out) => out.enqueue(new TextEncoder().encode("{}\n")),
      pull: (out) => out.enqueue(piece),
    }),
    past: [],
    follow: () => () => {},
    abort: () => {},
  });
  assert.equal(await new Response(merged).text(), "{}\n");
});

Deno.test("results of scheduled runs are events of their own, once each", () => {
  const service = (Runs: readonly object[]) => ({
    ID: "s1",
    Spec: { Name: "backup" },
    CreatedAt: "2026-01-01T00:00:00.000Z",
    UpdatedAt: "2026-01-01T03:00:00.000Z",
    Schedule: { Rule: "", After: "", Runs },
  });
  const events = (before: readonly object[], after: readonly object[]) =>
    eventsOf(
      {
        table: "service",
        op: "update",
        object: service(after),
        previous: service(before),
      } as unknown as Applied,
      0,
      [],
    ).slice(1).map(({ Action, Actor }) => [Action, Actor.Attributes]);
  const running = { Due: "d1", Index: 1, State: "running" };
  const failed = { ...running, State: "failed", Err: "task: non-zero exit (1)" };
  assert.deepEqual(events([running], [failed]), [
    ["run_failed", { name: "backup", due: "d1", error: "task: non-zero exit (1)" }],
  ]);
  assert.deepEqual(events([failed], [failed]), []);
  assert.deepEqual(events([running], [{ ...running, State: "complete" }]), []);
  const missed = { Due: "d2", State: "missed", Count: 2, Until: "d3" };
  assert.deepEqual(events([], [missed]), [["run_missed", {
    name: "backup",
    due: "d3",
    count: "2",
  }]]);
  assert.deepEqual(events([missed], [{ ...missed, Count: 3, Until: "d4" }]), [
    ["run_missed", { name: "backup", due: "d4", count: "1" }],
  ]);
});
