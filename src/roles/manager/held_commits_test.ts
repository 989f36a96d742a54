import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import type { Message } from "../../core/raft/message.ts";
import { HeldCommits } from "./held_commits.ts";

function append(to: string, commit: number, entries = 0): Message {
  return {
    type: "append",
    from: "a",
    to,
    term: 1,
    prevIndex: commit,
    prevTerm: 1,
    entries: Array.from({ length: entries }, (_, i) => ({
      index: commit + i + 1,
      term: 1,
      type: "normal" as const,
      data: new Uint8Array(),
    })),
    commit,
    expect: 0,
  };
}

function setUp(expectsEntry = () => false) {
  const clock = new ManualClock();
  const sent: string[] = [];
  const held = new HeldCommits(clock, (messages) => {
    for (const m of messages) if ("commit" in m) sent.push(`${m.type} ${m.to} ${m.commit}`);
  }, expectsEntry);
  return { clock, sent, held };
}

Deno.test("a new commit index waits for the next append with entries", async () => {
  const { clock, sent, held } = setUp();
  held.send([append("b", 5), append("c", 5)]);
  assert.deepEqual(sent, []);
  held.send([append("b", 6, 1)]);
  assert.deepEqual(sent, ["append b 6"]);
  await clock.advance(2);
  assert.deepEqual(sent, ["append b 6", "append c 5"]);
  await clock.advance(50);
  assert.equal(sent.length, 2);
});

Deno.test("a commit index waits longer while another entry is prepared, but not for ever", async () => {
  let isBusy = true;
  const { clock, sent, held } = setUp(() => isBusy);
  held.send([append("b", 5)]);
  await clock.advance(10);
  assert.deepEqual(sent, []);
  held.send([append("b", 6, 1)]);
  assert.deepEqual(sent, ["append b 6"]);
  held.send([append("b", 7)]);
  await clock.advance(30);
  assert.deepEqual(sent, ["append b 6", "append b 7"]);
  held.send([append("b", 8)]);
  await clock.advance(5);
  isBusy = false;
  await clock.advance(2);
  assert.deepEqual(sent.at(-1), "append b 8");
});

Deno.test("only the newest commit index is sent, once, and nothing after the stop", async () => {
  const { clock, sent, held } = setUp();
  held.send([append("b", 5)]);
  held.send([append("b", 6)]);
  await clock.advance(20);
  assert.deepEqual(sent, ["append b 6"]);
  held.send([append("b", 7)]);
  held.stop();
  await clock.advance(100);
  assert.equal(sent.length, 1);
});
