/**
 * Encodes raft messages. A batch has a version, the ids of sender and receiver, and then the
 * messages. In an append, an entry normally has the next index and the same term as the previous
 * entry. In that case, index and term are omitted, leaving one flag byte, the length and the data.
 * Snapshots are not sent in batches: `snapshotHead` describes a snapshot, and its data follows in
 * chunks.
 */
import { unreachable } from "../../base/assert.ts";
import { FleetError } from "../../base/errors.ts";
import type {
  Append,
  AppendReply,
  Heartbeat,
  InstallSnapshot,
  Message,
  VoteReply,
  VoteRequest,
} from "./message.ts";
import type { Entry, RaftId } from "./types.ts";
import { ByteReader, ByteWriter } from "./bytes.ts";

/** Increment this version with every format change that an older manager cannot read. */
const RAFT_CODEC_VERSION = 1;

export type BatchMessage = Exclude<Message, InstallSnapshot>;

const TAGS = {
  "pre-vote": 1,
  "vote": 2,
  "pre-vote-reply": 3,
  "vote-reply": 4,
  "append": 5,
  "append-reply": 6,
  "heartbeat": 7,
  "heartbeat-reply": 8,
  "timeout-now": 9,
  "transfer": 10,
  "read-index": 11,
  "read-index-reply": 12,
} as const satisfies Record<BatchMessage["type"], number>;

/** A heartbeat that announces a pause. */
const PAUSE_TAG = 13;

const TYPES = new Map<number, BatchMessage["type"]>(
  Object.entries(TAGS).map(([type, tag]) => [tag, type as BatchMessage["type"]]),
).set(PAUSE_TAG, "heartbeat");

const ENTRY_CONF = 1;
const ENTRY_NEXT_INDEX = 2;
const ENTRY_SAME_TERM = 4;
const INITIAL_CAPACITY = 512;
const MIN_ENTRY_BYTES = 2;
const MIN_KNOWN_BYTES = 2;

export class BatchEncoder {
  #writer: ByteWriter | undefined;
  #count = 0;

  constructor(readonly from: RaftId, readonly to: RaftId) {}

  get count(): number {
    return this.#count;
  }

  get byteLength(): number {
    return this.#writer?.length ?? 0;
  }

  add(message: BatchMessage): void {
    if (!this.#writer) {
      this.#writer = new ByteWriter(INITIAL_CAPACITY);
      this.#writer.u8(RAFT_CODEC_VERSION);
      this.#writer.text(this.from);
      this.#writer.text(this.to);
    }
    this.#count++;
    writeMessage(this.#writer, message);
  }

  /** Returns the batch and starts a new one. */
  take(): Uint8Array {
    const bytes = this.#writer?.finish() ?? new Uint8Array(0);
    this.#writer = undefined;
    this.#count = 0;
    return bytes;
  }
}

export interface Batch {
  readonly from: RaftId;
  readonly to: RaftId;
  readonly messages: readonly BatchMessage[];
}

/**
 * Decodes a batch. For invalid bytes, returns the reason as a sentence instead of throwing. Each
 * entry's `data` is a view into `bytes`, not a copy.
 */
export function decodeBatch(bytes: Uint8Array): Batch | string {
  try {
    const reader = new ByteReader(bytes, "raft message");
    const version = reader.u8();
    if (version !== RAFT_CODEC_VERSION) {
      return `raft messages of version ${version}; this manager speaks ${RAFT_CODEC_VERSION}`;
    }
    const from = reader.text();
    const to = reader.text();
    const messages: BatchMessage[] = [];
    while (reader.remaining > 0) messages.push(readMessage(reader, from, to));
    return { from, to, messages };
  } catch (error) {
    if (error instanceof FleetError) return error.message;
    throw error;
  }
}

function writeMessage(writer: ByteWriter, message: BatchMessage): void {
  writer.u8(message.type === "heartbeat" && message.pause ? PAUSE_TAG : TAGS[message.type]);
  writer.uint(message.term);
  switch (message.type) {
    case "pre-vote":
    case "vote":
      return writeVoteRequest(writer, message);
    case "pre-vote-reply":
    case "vote-reply":
      writer.u8(message.reject ? 1 : 0);
      writer.uint(message.expect);
      writer.uint(message.commit);
      return writer.uint(message.commitTerm);
    case "append":
      return writeAppend(writer, message);
    case "append-reply":
      writer.u8(message.reject ? 1 : 0);
      writer.uint(message.index);
      writer.uint(message.hintIndex);
      writer.uint(message.hintTerm);
      return writer.uint(message.commit);
    case "heartbeat":
      return writeHeartbeat(writer, message);
    case "heartbeat-reply":
      writer.uint(message.round);
      writer.u8(message.regressed ? 1 : 0);
      return writer.uint(message.commit);
    case "timeout-now":
      return;
    case "transfer":
      return writer.text(message.transferee);
    case "read-index":
      return writer.text(message.context);
    case "read-index-reply":
      writer.text(message.context);
      return writer.uint(message.index);
    default:
      return unreachable(message, "raft message");
  }
}

function readMessage(reader: ByteReader, from: RaftId, to: RaftId): BatchMessage {
  const tag = reader.u8();
  const type = TYPES.get(tag);
  if (type === undefined) throw reader.corrupt(`unknown kind ${tag}`);
  const envelope = { from, to, term: reader.uint() };
  switch (type) {
    case "pre-vote":
    case "vote":
      return { type, ...envelope, ...readVoteRequest(reader) };
    case "pre-vote-reply":
    case "vote-reply":
      return { type, ...envelope, ...readVoteReply(reader) };
    case "append":
      return { type, ...envelope, ...readAppend(reader) };
    case "append-reply":
      return { type, ...envelope, ...readAppendReply(reader) };
    case "heartbeat":
      return {
        type,
        ...envelope,
        ...readHeartbeat(reader),
        ...(tag === PAUSE_TAG && { pause: true }),
      };
    case "heartbeat-reply":
      return {
        type,
        ...envelope,
        round: reader.uint(),
        regressed: readFlag(reader),
        commit: reader.uint(),
      };
    case "timeout-now":
      return { type, ...envelope };
    case "transfer":
      return { type, ...envelope, transferee: reader.text() };
    case "read-index":
      return { type, ...envelope, context: reader.text() };
    case "read-index-reply":
      return { type, ...envelope, context: reader.text(), index: reader.uint() };
    default:
      return unreachable(type, "raft message");
  }
}

type Body<M> = Omit<M, "type" | "from" | "to" | "term">;

function writeVoteRequest(writer: ByteWriter, message: VoteRequest): void {
  writer.uint(message.lastIndex);
  writer.uint(message.lastTerm);
  writer.u8(message.force ? 1 : 0);
  writer.uint(message.expect);
}

function readVoteRequest(reader: ByteReader): Body<VoteRequest> {
  return {
    lastIndex: reader.uint(),
    lastTerm: reader.uint(),
    force: readFlag(reader),
    expect: reader.uint(),
  };
}

function readVoteReply(reader: ByteReader): Body<VoteReply> {
  return {
    reject: readFlag(reader),
    expect: reader.uint(),
    commit: reader.uint(),
    commitTerm: reader.uint(),
  };
}

function readAppendReply(reader: ByteReader): Body<AppendReply> {
  return {
    reject: readFlag(reader),
    index: reader.uint(),
    hintIndex: reader.uint(),
    hintTerm: reader.uint(),
    commit: reader.uint(),
  };
}

function writeHeartbeat(writer: ByteWriter, message: Heartbeat): void {
  writer.uint(message.commit);
  writer.uint(message.round);
  writer.uint(message.expect);
  writer.uint(message.known.length);
  for (const [id, index] of message.known) {
    writer.text(id);
    writer.uint(index);
  }
}

function readHeartbeat(reader: ByteReader): Body<Heartbeat> {
  const commit = reader.uint();
  const round = reader.uint();
  const expect = reader.uint();
  const known: (readonly [RaftId, number])[] = [];
  for (let n = reader.count(MIN_KNOWN_BYTES); n > 0; n--) {
    known.push([reader.text(), reader.uint()]);
  }
  return { commit, round, expect, known };
}

function writeAppend(writer: ByteWriter, message: Append): void {
  writer.uint(message.prevIndex);
  writer.uint(message.prevTerm);
  writer.uint(message.commit);
  writer.uint(message.expect);
  writer.uint(message.entries.length);
  let index = message.prevIndex;
  let term = message.prevTerm;
  for (const entry of message.entries) {
    const isNext = entry.index === index + 1;
    const isSame = entry.term === term;
    writer.u8(
      (entry.type === "conf" ? ENTRY_CONF : 0) | (isNext ? ENTRY_NEXT_INDEX : 0) |
        (isSame ? ENTRY_SAME_TERM : 0),
    );
    if (!isNext) writer.uint(entry.index);
    if (!isSame) writer.uint(entry.term);
    writer.bytes(entry.data);
    ({ index, term } = entry);
  }
}

function readAppend(reader: ByteReader): Body<Append> {
  const prevIndex = reader.uint();
  const prevTerm = reader.uint();
  const commit = reader.uint();
  const expect = reader.uint();
  const entries: Entry[] = [];
  let index = prevIndex;
  let term = prevTerm;
  for (let n = reader.count(MIN_ENTRY_BYTES); n > 0; n--) {
    const flags = reader.u8();
    if (flags > 7) throw reader.corrupt(`entry flags ${flags}`);
    index = (flags & ENTRY_NEXT_INDEX) !== 0 ? index + 1 : reader.uint();
    if (!Number.isSafeInteger(index)) throw reader.corrupt("an index beyond 2^53");
    if ((flags & ENTRY_SAME_TERM) === 0) term = reader.uint();
    const type = (flags & ENTRY_CONF) !== 0 ? "conf" : "normal";
    entries.push({ index, term, type, data: reader.bytes() });
  }
  return { prevIndex, prevTerm, commit, expect, entries };
}

function readFlag(reader: ByteReader): boolean {
  const value = reader.u8();
  if (value > 1) throw reader.corrupt(`flag of ${value}`);
  return value === 1;
}

/** Describes a snapshot. The head is sent before the snapshot's data, as metadata of the stream. */
export interface SnapshotHead {
  readonly version: number;
  readonly from: RaftId;
  readonly to: RaftId;
  readonly term: number;
  readonly index: number;
  readonly snapshotTerm: number;
  readonly voters: readonly RaftId[];
  readonly learners: readonly RaftId[];
  readonly bytes: number;
}

export function snapshotHead(message: InstallSnapshot): SnapshotHead {
  const { meta, data } = message.snapshot;
  return {
    version: RAFT_CODEC_VERSION,
    from: message.from,
    to: message.to,
    term: message.term,
    index: meta.index,
    snapshotTerm: meta.term,
    voters: meta.conf.voters,
    learners: meta.conf.learners,
    bytes: data.length,
  };
}

/** Checks the snapshot head that a peer sent. Returns the reason as a sentence if it is invalid. */
export function readSnapshotHead(value: unknown): SnapshotHead | string {
  if (typeof value !== "object" || value === null) return "malformed snapshot head";
  const head = value as Record<string, unknown>;
  if (head["version"] !== RAFT_CODEC_VERSION) {
    return `snapshot of version ${head["version"]}; this manager speaks ${RAFT_CODEC_VERSION}`;
  }
  const numbers = ["term", "index", "snapshotTerm", "bytes"].every((key) => {
    const number = head[key];
    return Number.isSafeInteger(number) && (number as number) >= 0;
  });
  const ids = typeof head["from"] === "string" && typeof head["to"] === "string";
  if (!numbers || !ids || !isIdList(head["voters"]) || !isIdList(head["learners"])) {
    return "malformed snapshot head";
  }
  return head as unknown as SnapshotHead;
}

function isIdList(value: unknown): boolean {
  return Array.isArray(value) && value.every((id) => typeof id === "string");
}

export function snapshotMessage(head: SnapshotHead, data: Uint8Array): InstallSnapshot {
  const { from, to, term, index, snapshotTerm, voters, learners } = head;
  return {
    type: "snapshot",
    from,
    to,
    term,
    snapshot: { meta: { index, term: snapshotTerm, conf: { voters, learners } }, data },
  };
}
