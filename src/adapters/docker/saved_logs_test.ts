import assert from "node:assert/strict";
import { makeTask } from "@/tests/support/make_task.ts";
import { concatBytes } from "../../base/concat_bytes.ts";
import { silentLogger } from "../../base/log.ts";
import { readLogFrames } from "../../base/log_frames.ts";
import { ONE_OFF_LABEL } from "../../model/services/one_off.ts";
import { MAX_SAVED_BYTES } from "../../model/containers/saved_log.ts";
import type { EngineApi } from "./engine.ts";
import type { Inspection } from "./inspection.ts";
import { containerLabels, LABEL } from "./labels.ts";
import { MAX_OF_SERVICE, SavedLogs } from "./saved_logs.ts";

const bytes = (text: string) => new TextEncoder().encode(text);

function frame(payload: Uint8Array): Uint8Array {
  const head = new Uint8Array([1, 0, 0, 0, 0, 0, 0, 0]);
  new DataView(head.buffer).setUint32(4, payload.length);
  return concatBytes([head, payload]);
}

function node() {
  const root = Deno.makeTempDirSync();
  const state = { nowMs: 1e12, log: [frame(bytes("hello\n"))], asked: 0 };
  const request = () => {
    state.asked++;
    return state.log.length === 0
      ? Promise.reject(new Error("configured logging driver does not support reading"))
      : Promise.resolve(new Response(ReadableStream.from(state.log)));
  };
  const engine = { request } as unknown as EngineApi;
  const open = () => new SavedLogs(`${root}/logs`, engine, silentLogger, () => ++state.nowMs);
  const files = () => [...Deno.readDirSync(`${root}/logs`)].map((f) => `${root}/logs/${f.name}`);
  const remove = () => Deno.removeSync(root, { recursive: true });
  return { state, open, files, [Symbol.dispose]: remove };
}

const container = (task: string, service = "web", Tty = false) =>
  ({
    Id: task,
    State: { Status: "exited" },
    Config: {
      Tty,
      Labels: { [LABEL.taskId]: task, [LABEL.serviceId]: "s1", [LABEL.serviceName]: service },
    },
  }) as unknown as Inspection;

Deno.test("a long log is saved once, compressed, as its last whole lines", async () => {
  using world = node();
  const lines = Array.from({ length: 900 }, (_, i) => bytes(`${i} ${"x".repeat(3_000)}\n`));
  const logs = world.open();
  world.state.log = lines.map(frame);
  for (let i = 0; i < 2; i++) await logs.save(container("t1"));
  assert.equal(world.state.asked, 1);
  assert(Deno.statSync(world.files()[0]!).size < MAX_SAVED_BYTES / 10);
  world.state.log = lines;
  await logs.save(container("t2", "web", true));
  const [framed, plain] = [await world.open().read("t1"), await world.open().read("t2")];
  const frames = await Array.fromAsync(readLogFrames(ReadableStream.from([framed])));
  const text = (parts: Uint8Array[]) => new TextDecoder().decode(concatBytes(parts));
  assert.equal(text(frames.map(({ payload }) => payload)), text(lines.slice(-87)));
  assert.equal(text([plain]), text(lines.slice(-87)));
});

Deno.test("saved logs are bounded for each service and in age, also after a restart", async () => {
  using world = node();
  await world.open().save(container("db1", "db"));
  for (let i = 0; i < MAX_OF_SERVICE + 5; i++) await world.open().save(container(`t${i}`));
  assert.equal(world.files().length, MAX_OF_SERVICE + 1);
  assert.equal((await world.open().list("web"))[0]!.Task, "t5");
  assert.equal((await world.open().list("db")).length, 1);
  world.state.nowMs += 31 * 86_400_000;
  assert.deepEqual([await world.open().list("db"), world.files()], [[], []]);
});

Deno.test("saved logs that do not compress stay below 64 MiB", async () => {
  using world = node();
  const noise = () => frame(crypto.getRandomValues(new Uint8Array(16_000)));
  world.state.log = Array.from({ length: 16 }, noise);
  const logs = world.open();
  for (let i = 0; i < 270; i++) await logs.save(container(`t${i}`, `s${i}`));
  assert(world.files().reduce((sum, file) => sum + Deno.statSync(file).size, 0) <= 2 ** 26);
  assert.deepEqual([(await logs.list("s0")).length, (await logs.list("s269")).length], [0, 1]);
});

Deno.test("an unreadable log, an odd name and a damaged file stop nothing", async () => {
  using world = node();
  const logs = world.open();
  await logs.save(container("t1"));
  await logs.save(container("t2", "../web"));
  Deno.truncateSync(world.files()[0]!, 5);
  world.state.log = [];
  await logs.save(container("t3"));
  assert.deepEqual([world.files().length, (await logs.read("t1")).length], [1, 0]);
});

Deno.test("the output of a one-off container is not saved", async () => {
  using world = node();
  for (const [Name, own] of [["db", {}], ["db-run", { [ONE_OFF_LABEL]: "db.1" }]] as const) {
    const Labels = containerLabels(makeTask(Name, { ServiceAnnotations: { Name, Labels: own } }));
    await world.open().save({ ...container(Name), Config: { Labels } } as Inspection);
  }
  assert.deepEqual(world.files().map((file) => file.split("~")[1]), ["db"]);
});
