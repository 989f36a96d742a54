import { canonicalAddress } from "../../../base/addresses.ts";
import { decode, type Infer, list, map, obj, opt, str } from "../../../model/json.ts";

/** The agents' UDP port inside the tunnel. */
export const PROBE_PORT = 23_770;

/** A question has `lacks`, and its answer has `sees`. Nodes are named by tunnel address. */
const Probe = obj({
  /** The nodes that the sender does not reach directly. */
  lacks: opt(list(str)),
  /** Those of them that the answering node reaches, each with its endpoint or the empty string. */
  sees: opt(map(str)),
});
export type Probe = Infer<typeof Probe>;

/** Undefined for anything malformed. An endpoint becomes an argument of `wg`. */
export function parseProbe(text: string): Probe | undefined {
  try {
    const probe = decode(Probe, JSON.parse(text), "probe");
    return Object.values(probe.sees ?? {}).every((one) => one === "" || isEndpoint(one))
      ? probe
      : undefined;
  } catch {
    return undefined;
  }
}

function isEndpoint(text: string): boolean {
  const [, four, six, port] = /^(?:([\d.]+)|\[([\da-f:]+)\]):([1-9]\d*)$/.exec(text) ?? [];
  return canonicalAddress(four ?? six ?? "") !== undefined && Number(port) <= 65_535;
}
