import assert from "node:assert/strict";
import fc from "fast-check";
import {
  BatchEncoder,
  type BatchMessage,
  decodeBatch,
  readSnapshotHead,
  snapshotHead,
  snapshotMessage,
} from "./message_codec.ts";

const PLAIN = { noNullPrototype: true } as const;
const num = fc.oneof(fc.nat(300), fc.maxSafeNat());
const id = fc.string({ unit: "grapheme", maxLength: 30 });
const entry = fc.record({
  index: num,
  term: num,
  type: fc.constantFrom("normal" as const, "conf" as const),
  data: fc.uint8Array({ maxLength: 400 }),
}, PLAIN);

const bodies = {
  vote: fc.record({
    type: fc.constantFrom("pre-vote" as const, "vote" as const),
    term: num,
    lastIndex: num,
    lastTerm: num,
    force: fc.boolean(),
    expect: num,
  }, PLAIN),
  voteReply: fc.record({
    type: fc.constantFrom("pre-vote-reply" as const, "vote-reply" as const),
    term: num,
    reject: fc.boolean(),
    expect: num,
    commit: num,
    commitTerm: num,
  }, PLAIN),
  append: fc.record({
    type: fc.constant("append" as const),
    term: num,
    prevIndex: num,
    prevTerm: num,
    expect: num,
    entries: fc.array(entry, { maxLength: 5 }),
    commit: num,
  }, PLAIN),
  /** Consecutive entries with few terms, as in a real log. */
  appendDense: fc.tuple(fc.nat(1e6), fc.array(fc.uint8Array({ maxLength: 50 }), { maxLength: 20 }))
    .map(([prevIndex, datas]) => ({
      type: "append" as const,
      term: 7,
      prevIndex,
      prevTerm: 6,
      expect: 4,
      commit: prevIndex,
      entries: datas.map((data, i) => ({
        index: prevIndex + 1 + i,
        term: i < 3 ? 6 : 7,
        type: "normal" as const,
        data,
      })),
    })),
  appendReply: fc.record({
    type: fc.constant("append-reply" as const),
    term: num,
    reject: fc.boolean(),
    index: num,
    hintIndex: num,
    hintTerm: num,
    commit: num,
  }, PLAIN),
  heartbeat: fc.record({
    type: fc.constant("heartbeat" as const),
    term: num,
    commit: num,
    round: num,
    expect: num,
    known: fc.array(fc.tuple(id, num), { maxLength: 5 }),
  }, PLAIN).chain((plain) => fc.constantFrom(plain, { ...plain, pause: true as const })),
  heartbeatReply: fc.record({
    type: fc.constant("heartbeat-reply" as const),
    term: num,
    round: num,
    regressed: fc.boolean(),
    commit: num,
  }, PLAIN),
  timeoutNow: fc.record({ type: fc.constant("timeout-now" as const), term: num }, PLAIN),
  transfer: fc.record({ type: fc.constant("transfer" as const), term: num, transferee: id }, PLAIN),
  readIndex: fc.record({ type: fc.constant("read-index" as const), term: num, context: id }, PLAIN),
  readIndexReply: fc.record({
    type: fc.constant("read-index-reply" as const),
    term: num,
    context: id,
    index: num,
  }, PLAIN),
};

const message = fc.oneof(...Object.values(bodies)).map((body) =>
  ({ ...body, from: "a", to: "b" }) as BatchMessage
);

function encode(messages: readonly BatchMessage[]): Uint8Array {
  const encoder = new BatchEncoder(messages[0]!.from, messages[0]!.to);
  for (const one of messages) encoder.add(one);
  return encoder.take();
}

const hex = (text: string) => Uint8Array.fromHex(text);

Deno.test("raft batches: every message survives encoding", () => {
  fc.assert(
    fc.property(fc.array(message, { minLength: 1, maxLength: 10 }), (messages) => {
      const batch = decodeBatch(encode(messages));
      assert(typeof batch !== "string", String(batch));
      assert.deepEqual(batch, { from: "a", to: "b", messages });
    }),
    { numRuns: 500 },
  );
});

/** Released managers send and read these bytes, so they must not change. */
Deno.test("raft batches: the encoding of each message equals the released encoding", () => {
  const envelope = { from: "n1", to: "n2", term: 2 ** 40 + 3 };
  const plain = { term: 3, type: "normal" as const };
  const released: [Uint8Array, BatchMessage][] = [
    [
      hex("01026e31026e320183808080802005040003"),
      { type: "pre-vote", ...envelope, lastIndex: 5, lastTerm: 4, force: false, expect: 3 },
    ],
    [
      hex("01026e31026e320283808080802005040100"),
      { type: "vote", ...envelope, lastIndex: 5, lastTerm: 4, force: true, expect: 0 },
    ],
    [
      hex("01026e31026e320383808080802001ac020902"),
      { type: "pre-vote-reply", ...envelope, reject: true, expect: 300, commit: 9, commitTerm: 2 },
    ],
    [
      hex("01026e31026e320483808080802000000000"),
      { type: "vote-reply", ...envelope, reject: false, expect: 0, commit: 0, commitTerm: 0 },
    ],
    [
      hex("01026e31026e32058380808080207f0378010306000304030707070483010100"),
      {
        type: "append",
        ...envelope,
        prevIndex: 127,
        prevTerm: 3,
        commit: 120,
        expect: 1,
        entries: [
          { ...plain, index: 128, data: new Uint8Array(0) },
          { index: 129, term: 4, type: "conf", data: new Uint8Array(3).fill(7) },
          { ...plain, index: 131, term: 4, data: new Uint8Array(1) },
        ],
      },
    ],
    [
      hex("01026e31026e32068380808080200109040203"),
      {
        type: "append-reply",
        ...envelope,
        reject: true,
        index: 9,
        hintIndex: 4,
        hintTerm: 2,
        commit: 3,
      },
    ],
    [
      hex("01026e31026e3207838080808020054d0402026e3105026e3204"),
      {
        type: "heartbeat",
        ...envelope,
        commit: 5,
        round: 77,
        expect: 4,
        known: [["n1", 5], ["n2", 4]],
      },
    ],
    [
      hex("01026e31026e320d838080808020054d0400"),
      { type: "heartbeat", ...envelope, commit: 5, round: 77, expect: 4, known: [], pause: true },
    ],
    [
      hex("01026e31026e32088380808080204d0104"),
      { type: "heartbeat-reply", ...envelope, round: 77, commit: 4, regressed: true },
    ],
    [hex("01026e31026e3209838080808020"), { type: "timeout-now", ...envelope }],
    [hex("01026e31026e320a838080808020026e33"), {
      type: "transfer",
      ...envelope,
      transferee: "n3",
    }],
    [
      hex("01026e31026e320b83808080802004722dc3bc"),
      { type: "read-index", ...envelope, context: "r-ü" },
    ],
    [
      hex("01026e31026e320c83808080802001720c"),
      { type: "read-index-reply", ...envelope, context: "r", index: 12 },
    ],
  ];
  for (const [bytes, one] of released) {
    assert.equal(encode([one]).toHex(), bytes.toHex(), one.type);
    assert.deepEqual(decodeBatch(bytes), { from: "n1", to: "n2", messages: [one] });
  }
});

Deno.test("raft batches: invalid bytes give a sentence, never an exception", () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
      decodeBatch(bytes);
      const versioned = new Uint8Array(bytes);
      versioned[0] = 1;
      decodeBatch(versioned);
    }),
    { numRuns: 1000 },
  );
  fc.assert(
    fc.property(
      fc.array(message, { minLength: 1, maxLength: 4 }),
      fc.nat(),
      fc.nat(),
      fc.integer({ min: 1, max: 255 }),
      (messages, cut, at, flip) => {
        const bytes = encode(messages);
        decodeBatch(bytes.subarray(0, cut % bytes.length));
        const flipped = bytes.slice();
        flipped[at % bytes.length]! ^= flip;
        decodeBatch(flipped);
      },
    ),
    { numRuns: 1000 },
  );
  assert.match(String(decodeBatch(Uint8Array.of(2, 0, 0))), /version 2; this manager speaks 1/);
  assert.match(
    String(decodeBatch(new Uint8Array(0))),
    /cannot decode a raft message: it ends too early/,
  );
});

Deno.test("raft batches: a dense append costs two bytes per entry besides its data", () => {
  const data = new Uint8Array(100);
  const entries = Array.from(
    { length: 100 },
    (_, i) => ({ index: 1000 + i, term: 5, type: "normal" as const, data }),
  );
  const bytes = encode([{
    type: "append",
    from: "a",
    to: "b",
    term: 5,
    prevIndex: 999,
    prevTerm: 5,
    expect: 0,
    commit: 990,
    entries,
  }]);
  assert.equal(bytes.length, 5 + 2 + 2 + 1 + 1 + 2 + 1 + 100 * (2 + 100));
});

Deno.test("snapshot heads survive JSON; anything else is refused", () => {
  const whole = {
    type: "snapshot" as const,
    from: "a",
    to: "b",
    term: 4,
    snapshot: {
      meta: { index: 9, term: 3, conf: { voters: ["a", "b"], learners: [] } },
      data: Uint8Array.of(1, 2, 3),
    },
  };
  const head = readSnapshotHead(JSON.parse(JSON.stringify(snapshotHead(whole))));
  assert(typeof head !== "string");
  assert.deepEqual(snapshotMessage(head, whole.snapshot.data), whole);
  fc.assert(fc.property(fc.jsonValue(), (value) => {
    assert.equal(typeof readSnapshotHead(value), "string");
  }));
  assert.equal(readSnapshotHead({ ...head, voters: [1] }), "malformed snapshot head");
  assert.equal(readSnapshotHead({ ...head, bytes: -1 }), "malformed snapshot head");
  assert.match(String(readSnapshotHead({ ...head, version: 9 })), /version 9/);
});
