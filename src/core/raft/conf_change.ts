import { assert, must } from "../../base/assert.ts";
import { ByteReader, ByteWriter } from "./bytes.ts";
import type { ConfChange, ConfState, Entry, HardState, RaftId } from "./types.ts";

/** First byte of an encoded change. */
const FORMAT = 1;
/** A change's type is stored on disk as its index in this list, so only append to the list. */
const TYPES: readonly ConfChange["type"][] = [
  "add-learner",
  "promote",
  "remove",
  "add-voter",
];

export const EMPTY_CONF: ConfState = { voters: [], learners: [] };

/** The `data` of a `conf` entry. */
export function encodeConfChange(change: ConfChange): Uint8Array {
  const out = new ByteWriter(64);
  out.uint(FORMAT);
  out.uint(TYPES.indexOf(change.type));
  out.text(change.id);
  out.bytes(change.context ?? new Uint8Array());
  return out.finish();
}

/** @throws FleetError corrupt if the data is damaged, or has an unknown format or type */
export function decodeConfChange(data: Uint8Array): ConfChange {
  const input = new ByteReader(data, "membership change");
  const format = input.uint();
  if (format !== FORMAT) throw input.corrupt(`its format ${format} is unknown to this version`);
  const type = TYPES[input.uint()];
  if (type === undefined) throw input.corrupt("its type is unknown to this version");
  const id = input.text();
  const context = input.bytes();
  input.end();
  return context.length > 0 ? { type, id, context } : { type, id };
}

/**
 * The members after `change`. A change that does not fit, such as removing an unknown member, has
 * no effect.
 */
export function applyToConf(conf: ConfState, change: ConfChange): ConfState {
  const voters = new Set(conf.voters);
  const learners = new Set(conf.learners);
  const { id } = change;
  switch (change.type) {
    case "add-learner":
      if (!voters.has(id)) learners.add(id);
      break;
    case "add-voter":
    case "promote":
      if (change.type === "promote" && !learners.has(id)) break;
      learners.delete(id);
      voters.add(id);
      break;
    case "remove":
      learners.delete(id);
      // Keep the last voter: a group without voters can never decide anything again.
      if (voters.size > 1 || !voters.has(id)) voters.delete(id);
      break;
  }
  return { voters: [...voters].sort(), learners: [...learners].sort() };
}

export function isMember(conf: ConfState, id: RaftId): boolean {
  return conf.voters.includes(id) || conf.learners.includes(id);
}

/**
 * Returns the first entries of a new cluster, for tests and the simulator; `fleet init` begins with
 * a snapshot instead. The entries are the same on every founding member. Each entry adds one voter,
 * and all entries count as committed from the start.
 */
export function bootstrap(
  founders: readonly RaftId[],
): { readonly entries: readonly Entry[]; readonly hardState: HardState } {
  assert(founders.length > 0, "a cluster needs a founder");
  const entries = [...founders].sort().map((id, i): Entry => ({
    index: i + 1,
    term: 1,
    type: "conf",
    data: encodeConfChange({ type: "add-voter", id }),
  }));
  return { entries, hardState: { term: 1, vote: "", commit: entries.length } };
}

export function changeOf(entry: Entry): ConfChange {
  assert(entry.type === "conf", `entry ${entry.index} is no membership change`);
  return decodeConfChange(must(entry.data, "data"));
}
