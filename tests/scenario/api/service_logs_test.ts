/**
 * Tests the logs of services and tasks through the real API routes: terminals, followed logs,
 * failures and slow readers.
 */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { Backend } from "@/src/api/backend.ts";
import { MAX_TASKS } from "@/src/api/logs/task_log.ts";
import { answerConnection } from "@/src/base/http/answer.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { SavedLog } from "@/src/model/containers/saved_log.ts";
import type { Applied, View } from "@/src/model/view.ts";
import { readLogLines } from "@/ui/log_frames.ts";
import { api } from "../cluster_api.ts";

const NOW = Date.UTC(2026, 0, 1);
const encoder = new TextEncoder();
const stamp = (second: number) => `2026-01-01T00:00:${String(second).padStart(2, "0")}.000000000Z`;

/**
 * A task's log in the engine's format. Timestamps are whole seconds. Lines can be appended until
 * `end` is called.
 */
class Log {
  readonly #lines: { second: number; text: string }[] = [];
  readonly #changed = new Set<() => void>();
  #over = false;
  #failure: Error | undefined;
  /** The queries of all requests for this log. */
  readonly asked: URLSearchParams[] = [];
  /** Details that the log driver adds to each line, such as labels. */
  details = "";

  constructor(readonly tty: boolean) {}

  say(second: number, text: string): void {
    this.#lines.push({ second, text });
    this.#tell();
  }
  end(failure?: Error): void {
    this.#over = true;
    this.#failure = failure;
    this.#tell();
  }
  /** Ends all current requests, with `failure` if given. Later requests are answered again. */
  async break(failure?: Error): Promise<void> {
    this.end(failure);
    await turns();
    [this.#over, this.#failure] = [false, undefined];
  }
  #tell(): void {
    for (const changed of this.#changed) changed();
  }

  async *read(query: URLSearchParams, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    this.asked.push(query);
    const [, seconds = "0", nanos = "0"] = /^(\d+)\.(\d+)$/.exec(query.get("since") ?? "") ?? [];
    // Round `since` up to a whole second, because all timestamps in this log are whole seconds.
    const since = Number(seconds) * 1000 + (Number(nanos) > 0 ? 1000 : 0);
    const tail = query.get("tail") === "all" ? Infinity : Number(query.get("tail"));
    const follow = query.get("follow") === "1";
    const old = this.#lines.length;
    const there = this.#lines.filter(({ second }) => NOW + second * 1000 >= since);
    const bytes = (line: { second: number; text: string }) =>
      this.#bytes(line, query.get("details") === "1" ? `${this.details} ` : "");
    for (const line of tail === 0 ? [] : there.slice(-tail)) yield bytes(line);
    if (!follow) return;
    for (let at = old; !signal.aborted;) {
      const line = this.#lines[at];
      if (line) {
        at++;
        yield bytes(line);
      } else if (this.#over) {
        if (this.#failure) throw this.#failure;
        return;
      } else {
        const { promise, resolve } = Promise.withResolvers<void>();
        this.#changed.add(resolve);
        signal.addEventListener("abort", () => resolve(), { once: true });
        await promise;
        this.#changed.delete(resolve);
      }
    }
  }
  #bytes({ second, text }: { second: number; text: string }, details: string): Uint8Array {
    const end = this.tty ? "\r\n" : "\n";
    const message = encoder.encode(`${stamp(second)} ${details}${text}${end}`);
    if (this.tty) return message;
    const bytes = new Uint8Array(8 + message.length);
    bytes[0] = 1;
    new DataView(bytes.buffer).setUint32(4, message.length);
    bytes.set(message, 8);
    return bytes;
  }
}

/**
 * Creates a cluster with a service named `s`. The returned `task` function adds a task to that
 * service and returns the task's log.
 */
async function cluster(options: { tty: boolean }) {
  const logs = new Map<string, Log>();
  const listeners = new Set<(changes: readonly Applied[]) => void>();
  const saved: SavedLog[] = [];
  const backend: Partial<Backend> = {
    exchange: ({ taskId, path }, signal) => {
      const query = new URLSearchParams(path.split("?")[1]);
      if (path.startsWith("saved-log")) {
        const name = query.get("name");
        const own = saved.filter(({ Service, Stack }) => Service === name || Stack === name);
        const body = logs.get(query.get("task")!)?.read(new URLSearchParams("tail=all"), signal) ??
          Response.json(own).body!;
        return Promise.resolve(answerConnection({ status: 200, contentType: "", body }));
      }
      return Promise.resolve(answerConnection({
        status: 200,
        contentType: "application/octet-stream",
        body: logs.get(taskId)!.read(query, signal),
      }));
    },
    watch: (listener) => {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
  };
  const { app, store } = api({ backend });
  const send = (target: string, init?: RequestInit) =>
    app(new Request(`http://fleet/v1.41${target}`, init));
  const created = await send("/services/create", {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({
      Name: "s",
      Labels: { "com.docker.stack.namespace": "shop" },
      TaskTemplate: { ContainerSpec: { Image: "busybox", TTY: options.tty } },
      Mode: { Replicated: { Replicas: 2 } },
    }),
  });
  const { ID: service } = await created.json() as { ID: string };
  const write = (change: (tx: Transaction) => void) => {
    const tx = new Transaction(store, NOW);
    change(tx);
    const changes = tx.changes();
    const applied = changes.map((each) => ({
      op: each.op,
      table: each.table,
      object: "object" in each ? each.object : store.get(each.table, each.id),
    })) as unknown as Applied[];
    store.apply(store.index + 1, changes);
    for (const listener of [...listeners]) listener(applied);
  };
  const task = (ID: string, state: "running" | "failed", tty = options.tty): Log => {
    const log = new Log(tty);
    logs.set(ID, log);
    write((tx) =>
      tx.create(
        "task",
        {
          ID,
          Spec: { ContainerSpec: { Image: "busybox", TTY: tty } },
          ServiceID: service,
          ServiceAnnotations: { Name: "s" },
          Slot: 1,
          NodeID: "node1",
          Status: {
            Timestamp: stamp(0),
            State: state,
            ContainerStatus: { ContainerID: `c${ID}`, PID: 7, ExitCode: 0 },
          },
          DesiredState: state === "running" ? "running" : "shutdown",
        } as unknown as Parameters<Transaction["create"]>[1] & never,
      )
    );
    return log;
  };
  const remove = (table: "task" | "service", id: string) => write((tx) => tx.remove(table, id));
  /** Adds the log of a removed container to the node. */
  const save = (Task: string, more: Partial<SavedLog> = {}): Log => {
    const own = { ServiceID: service, Service: "s", Stack: "shop", Tty: false, ...more };
    saved.push({ Task, SavedMs: NOW + 60_000, ...own });
    write((tx) => {
      const node = tx.get("node", "node1")!;
      tx.update("node", { ...node, Status: { State: "ready" } });
    });
    if (!logs.has(Task)) logs.set(Task, new Log(own.Tty));
    return logs.get(Task)!;
  };
  return { app, send, task, save, remove, service, logs, listeners, view: store as View };
}

/**
 * Reads a response incrementally. `upTo` reads until a given string has arrived, and `rest` reads
 * to the end.
 */
function readerOf(response: Response) {
  assert.equal(response.status, 200);
  const reader = response.body!.getReader();
  const text = (bytes: Uint8Array) => Buffer.from(bytes).toString("latin1");
  let seen = "";
  return {
    async upTo(what: string): Promise<string> {
      while (!seen.includes(what)) {
        const { value, done } = await reader.read();
        assert(!done, `the stream ended before ${what}: ${JSON.stringify(seen)}`);
        seen += text(value);
      }
      return seen;
    },
    async rest(): Promise<string> {
      for (;;) {
        const { value, done } = await reader.read();
        if (done) return seen;
        seen += text(value);
      }
    },
    reader,
  };
}

/**
 * Splits a log into its frames. Each result is the frame's stream number and text, such as
 * `1:hello` for stdout.
 */
function framesOf(bytes: Uint8Array): string[] {
  const frames: string[] = [];
  for (let at = 0; at < bytes.length;) {
    const length = new DataView(bytes.buffer, bytes.byteOffset + at).getUint32(4);
    const text = new TextDecoder().decode(bytes.subarray(at + 8, at + 8 + length));
    frames.push(`${bytes[at]}:${text}`);
    at += 8 + length;
  }
  return frames;
}

const turns = async () => {
  for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setTimeout(resolve));
};

Deno.test("a terminal service's log has the lines of all tasks, by time and without frames", async () => {
  const { send, task } = await cluster({ tty: true });
  const dead = task("t1", "failed");
  dead.say(1, "dead one");
  const a = task("t2", "running");
  const b = task("t3", "running");
  a.say(2, "a one");
  b.say(3, "b one");
  a.say(4, "a two");
  // This task was created before the service enabled a TTY, so its log is still framed.
  task("t4", "failed", false).say(5, "framed one");

  const plain = await send("/services/s/logs?stdout=1&stderr=1");
  assert.equal(plain.headers.get("content-type"), "application/vnd.docker.raw-stream");
  assert.equal(
    await plain.text(),
    "dead one\r\na one\r\nb one\r\na two\r\nframed one\n",
  );
  // `tail` limits the number of lines per task, as in Docker.
  assert.equal(
    await (await send("/services/s/logs?stdout=1&tail=1")).text(),
    "dead one\r\nb one\r\na two\r\nframed one\n",
  );
  const full = await send(
    `/services/s/logs?stdout=1&since=${NOW / 1000 + 4}.0&timestamps=1&details=1`,
  );
  const details = (id: string) =>
    `com.docker.swarm.node.id=node1,com.docker.swarm.service.id=\\w+,com.docker.swarm.task.id=${id}`;
  assert.match(
    await full.text(),
    new RegExp(`^${stamp(4)} ${details("t2")} a two\r\n${stamp(5)} ${details("t4")} framed one\n$`),
  );
  assert.equal(await (await send("/tasks/t3/logs?stdout=1")).text(), "b one\r\n");
});

Deno.test("details of a line include those that the log driver adds", async () => {
  const { send, task } = await cluster({ tty: false });
  const a = task("t1", "running");
  a.details = "region=north+sea,version=2";
  a.say(1, "a one");
  task("t2", "running").say(2, " two");
  const log = await send("/services/s/logs?stdout=1&details=1");
  assert.match(
    // Remove the headers of the frames.
    // deno-lint-ignore no-control-regex
    (await log.text()).replace(/[\0\x01]+[^\0\x01]/g, ""),
    /^\S+task\.id=t1,region=north\+sea,version=2 a one\n\S+task\.id=t2 {2}two\n$/,
  );
});

Deno.test("the dashboard reads lines with and without frames", async () => {
  for (const tty of [true, false]) {
    const { app, task } = await cluster({ tty });
    const a = task("t1", "running");
    a.say(1, "a one");
    a.say(2, "");
    a.say(3, "a three");
    const query = "stdout=1&stderr=1&timestamps=1&details=1&tail=2";
    // Like the dashboard's page, send no API version.
    const response = await app(new Request(`http://fleet/services/s/logs?${query}`));
    const found: string[][] = [];
    for await (const lines of readLogLines(response)) {
      for (const { time, task, node, text } of lines) found.push([time, task, node, text]);
    }
    assert.deepEqual(found, [
      [stamp(2), "t1", "node1", ""],
      [stamp(3), "t1", "node1", "a three"],
    ]);
  }
});

Deno.test("the followed log of a terminal service continues with a replacement task", async () => {
  const { send, task } = await cluster({ tty: true });
  const a = task("t1", "running");
  a.say(1, "a one");
  const { upTo, reader } = readerOf(await send("/services/s/logs?stdout=1&follow=1"));
  await upTo("a one\r\n");
  a.say(2, "a two");
  await upTo("a two\r\n");
  a.end();
  const b = task("t2", "running");
  b.say(3, "b one");
  assert.equal(await upTo("b one\r\n"), "a one\r\na two\r\nb one\r\n");
  await reader.cancel();
});

Deno.test("lines that --tail leaves out do not appear when the log is followed", async () => {
  for (const [tail, old] of [[0, ""], [1, "a one\r\nb two\n"]] as const) {
    const { send, task } = await cluster({ tty: true });
    const a = task("t1", "running", true);
    const b = task("t2", "running", false);
    a.say(1, "a one");
    b.say(2, "b one");
    b.say(3, "b two");
    const { upTo, reader } = readerOf(
      await send(`/services/s/logs?stdout=1&follow=1&tail=${tail}`),
    );
    const reading = upTo("a two\r\n");
    // Wait for fleet's `follow` request, so that the next line is streamed live rather than read
    // from the existing log.
    while (!a.asked.some((query) => query.get("follow") === "1")) await turns();
    a.say(4, "a two");
    assert.equal(await reading, `${old}a two\r\n`);
    await reader.cancel();
  }
});

Deno.test("a followed log ends when the service and its tasks are gone, and not before", async () => {
  for (const tty of [true, false]) {
    const { send, task, remove, service, listeners } = await cluster({ tty });
    const others = listeners.size;
    const a = task("t1", "running");
    a.say(1, "a one");
    const { upTo, rest } = readerOf(await send("/services/s/logs?stdout=1&follow=1"));
    await upTo("a one");
    let over = false;
    const end = rest().then((all) => (over = true, all));
    remove("service", service);
    await turns();
    assert(!over, "its tasks still run");
    a.say(2, "a last one");
    remove("task", "t1");
    await turns();
    assert(!over, "its log has not ended");
    a.end();
    assert.match(await end, /a last one\r?\n$/);
    assert.equal(listeners.size, others);
  }
});

Deno.test("a followed log of one task ends with the task; one of a service waits for the next task", async () => {
  const { send, task, remove } = await cluster({ tty: false });
  const a = task("t1", "failed");
  a.say(1, "a one");
  a.end();
  const one = await send("/tasks/t1/logs?stdout=1&follow=1");
  assert.deepEqual(framesOf(new Uint8Array(await one.arrayBuffer())), ["1:a one\n"]);
  const { upTo, reader } = readerOf(await send("/services/s/logs?stdout=1&follow=1"));
  await upTo("a one");
  const next = upTo("b one");
  await turns();
  remove("task", "t1");
  task("t2", "running").say(2, "b one");
  await next;
  await reader.cancel();
});

Deno.test("a followed log continues after its container was restarted by hand", async () => {
  const { send, task, remove, service } = await cluster({ tty: false });
  const a = task("t1", "running");
  a.say(1, "a one");
  const { upTo, rest } = readerOf(await send("/services/s/logs?stdout=1&follow=1"));
  await upTo("a one");
  const next = upTo("a two");
  while (!a.asked.some((query) => query.get("follow") === "1")) await turns();
  // Simulate a stopped container: the engine ends its log.
  await a.break();
  a.say(2, "a two");
  await next;
  const all = rest();
  a.end();
  remove("task", "t1");
  remove("service", service);
  assert.deepEqual(framesOf(Buffer.from(await all, "latin1")), ["1:a one\n", "1:a two\n"]);
});

Deno.test("a followed log continues after its node was away for a while", async () => {
  const { send, task, remove, service } = await cluster({ tty: false });
  const a = task("t1", "running");
  a.say(1, "a one");
  const { upTo, rest } = readerOf(await send("/services/s/logs?stdout=1&follow=1&tail=1"));
  await upTo("a one");
  const next = upTo("a three");
  while (!a.asked.some((query) => query.get("follow") === "1")) await turns();
  a.say(2, "a two");
  await turns();
  await a.break(new FleetError("unavailable", "node h2 is gone"));
  a.say(3, "a three");
  await next;
  const all = rest();
  a.end();
  remove("task", "t1");
  remove("service", service);
  const lines = framesOf(Buffer.from(await all, "latin1"));
  assert.deepEqual(lines, ["1:a one\n", "1:a two\n", "1:a three\n"]);
});

Deno.test("a followed log ends at once with its service, also while a node is away", async () => {
  const { send, task, remove, service } = await cluster({ tty: false });
  const a = task("t1", "running");
  a.say(1, "a one");
  const real = globalThis.setTimeout;
  const paused = Promise.withResolvers<void>();
  // Make the retry delay infinite, so that only removing the service can end the log stream.
  globalThis.setTimeout = ((run: () => void, ms = 0) => {
    if (ms < 1_000) return real(run, ms);
    paused.resolve();
    return 0;
  }) as typeof real;
  try {
    const { upTo, rest } = readerOf(await send("/services/s/logs?stdout=1&follow=1"));
    await upTo("a one");
    const all = rest();
    while (!a.asked.some((query) => query.get("follow") === "1")) await turns();
    a.end(new FleetError("unavailable", "node h2 is gone"));
    await paused.promise;
    remove("task", "t1");
    remove("service", service);
    assert.match(await all, /reasons: node h2 is gone/);
  } finally {
    globalThis.setTimeout = real;
  }
});

Deno.test("the logs of too many tasks end with the number of tasks that were left out", async () => {
  const { send, task } = await cluster({ tty: true });
  for (let i = 0; i < MAX_TASKS + 2; i++) task(`t${i}`, "running").say(1, "line");
  const text = await (await send("/services/s/logs?stdout=1")).text();
  assert.equal(text.match(/^line\r$/gm)?.length, MAX_TASKS);
  assert.match(
    text,
    /reasons: 2 of 1026 tasks were left out, because .* ask for them by task id\n$/,
  );
});

Deno.test("logs that could not be read are named at the end, in a frame or between the lines", async () => {
  for (const tty of [true, false]) {
    const { send, task, remove, service } = await cluster({ tty });
    const a = task("t1", "running");
    a.say(1, "a one");
    const { upTo, rest } = readerOf(await send("/services/s/logs?stdout=1&follow=1"));
    await upTo("a one");
    const all = rest();
    while (!a.asked.some((query) => query.get("follow") === "1")) await turns();
    a.end(new FleetError("unavailable", "node h2 is gone"));
    remove("task", "t1");
    remove("service", service);
    const told = "Error grabbing logs: warning: incomplete log stream. some logs could not be " +
      "retrieved for the following reasons: node h2 is gone\n";
    if (tty) assert.equal(await all, `a one\r\n${told}`);
    else assert.deepEqual(framesOf(Buffer.from(await all, "latin1")), ["1:a one\n", `3:${told}`]);
  }
});

Deno.test("a slow reader makes the tasks' logs wait", async () => {
  for (const follow of [0, 1]) {
    const { send, task, logs } = await cluster({ tty: false });
    const LINE = 1_000;
    const PIECE = 32;
    let made = 0;
    for (const ID of ["t1", "t2", "t3"]) {
      task(ID, "running");
      logs.get(ID)!.read = async function* (query, signal) {
        // Produce far more lines than the test reads, but only for requests whose `follow`
        // parameter matches this round's `follow`. Other requests get no lines.
        for (let n = 0; query.get("follow") !== `${follow}` ? n < 0 : n < 100_000; n++) {
          if (signal.aborted) return;
          const message = encoder.encode(`${stamp(n % 60)} ${"x".repeat(LINE - 40)}\n`);
          const bytes = new Uint8Array(PIECE * (8 + message.length));
          for (let i = 0; i < PIECE; i++) {
            const at = i * (8 + message.length);
            bytes[at] = 1;
            new DataView(bytes.buffer).setUint32(at + 4, message.length);
            bytes.set(message, at + 8);
          }
          made += PIECE;
          yield bytes;
        }
      };
    }
    const response = await send(`/services/s/logs?stdout=1&follow=${follow}`);
    const reader = response.body!.getReader();
    let read = 0;
    for (let i = 0; i < 8; i++) {
      read += (await reader.read()).value!.length;
      await turns();
      // Each of the three tasks may have a few batches of lines in memory: one in flight, one
      // queued, and the rest in the stream's buffer.
      const waiting = made - read / LINE;
      assert(waiting <= 3 * 4 * PIECE, `${waiting} lines wait after ${i + 1} reads`);
    }
    assert(read > 8 * LINE * PIECE / 2, "pieces are not single lines");
    await reader.cancel();
    const before = made;
    await turns();
    assert(made - before <= 3 * PIECE, "no lines are created after the reader has left");
  }
});

Deno.test("a service's log has the saved lines of its removed containers", async () => {
  const { app, task, save, remove, service, logs } = await cluster({ tty: false });
  const lines = async (path: string, query = "") => {
    const response = await app(
      new Request(`http://fleet${path}/logs?stdout=1&timestamps=1&details=1&${query}`),
    );
    if (!response.ok) return (await response.json()).message;
    const framed = new Response(response.body, { headers: { "content-type": "multiplexed" } });
    return (await Array.fromAsync(readLogLines(framed))).flat().map(({ text }) => text);
  };
  const old = save("t1");
  old.say(2, "before the update");
  old.say(3, "bye");
  save("t0", { ServiceID: "earlier", Tty: true }).say(1, "before down");
  save("t8", { ServiceID: "earlier", Stack: "" }).say(1, "another app with the same name");
  save("t9", { ServiceID: "other", Service: "db" }).say(4, "another service");
  task("t2", "running").say(5, "now");
  save("t2");
  const all = ["before down", "before the update", "bye", "now"];
  assert.deepEqual(await lines("/services/s"), all);
  for (const tail of [1, 2, 3, 9]) {
    assert.deepEqual(await lines("/services/s", `tail=${tail}`), all.slice(-tail));
  }
  const at = (second: number) => `${NOW / 1000 + second}.0`;
  assert.deepEqual(await lines("/services/s", `since=${at(3)}`), ["bye", "now"]);
  remove("task", "t2");
  remove("service", service);
  assert.deepEqual(await lines("/fleet/saved/shop", `until=${at(2)}`), all.slice(0, 2));
  assert.deepEqual(await lines("/fleet/saved/db"), ["another service"]);
  logs.get("t9")!.read = () => assert.fail("the disk is gone");
  assert.match(
    String(await lines("/fleet/saved/db")),
    /incomplete.*saved log of db: the disk is gone/,
  );
  assert.match(await lines("/fleet/saved/nope"), /no node that answers has a saved log of nope/);
});
