/** Reads a service's `ports`. */
import { canonicalAddress } from "../../../base/addresses.ts";
import type { Cursor } from "../yaml/cursor.ts";
import { defined } from "../../../base/records.ts";
import { readFields } from "../yaml/keys.ts";
import type { Port } from "../stack_file.ts";

const MAX_PORT = 65535;
/**
 * Matches `[ADDRESS:][PUBLISHED:]TARGET[/PROTOCOL]`, including port ranges. The address may be
 * empty, for example when BIND is unset in `"${BIND:-}:8443:443"`.
 */
const SHORT =
  /^(?:(?:\[[0-9a-fA-F:]*\]|\d+(?:\.\d+){3}|(?:[0-9a-fA-F]*:){2,7}[0-9a-fA-F]*(?=:[^:]*:)|(?=:[^:]*:)):)?(?:(\d+)?(?:-(\d+))?:)?(\d+)(?:-(\d+))?(?:\/([a-zA-Z]+))?$/;

/**
 * Reads `ports`, converting the short syntax to the long syntax and expanding ranges into single
 * ports.
 * @throws FleetError invalid
 */
export function readPorts(at: Cursor): Port[] {
  return at.items().flatMap((item) => item.isMap ? readLong(item) : readShort(item));
}

function readLong(at: Cursor): Port[] {
  const { name, mode = "ingress", host_ip: host, target, published, protocol = "tcp" } = readFields(
    at,
    {
      // This is a hint for readers of the file, also in Compose.
      app_protocol: () => undefined,
      host_ip: (value) => hostOf(value, value.text()),
      mode: (value) => value.word("ingress", "host"),
      name: (value) => value.text(),
      protocol: (value) => protocolName(value, value.text()),
      // An empty text, as from `"${PORT:-}"`, means no published port, as in the short form.
      published: (value) => value.value === "" ? undefined : readPublished(value),
      target: (value) => portNumber(value, value.integer(1)),
    },
  );
  const publishedPorts = published ?? [undefined];
  at.expandsTo("ports", publishedPorts.length);
  if (target === undefined) at.fail("needs a target: the port inside the container");
  // Use the same key order as the short form, so that both forms print identically.
  return publishedPorts.map((number) => ({
    ...defined({ name }),
    mode,
    ...host,
    target,
    ...defined({ published: number }),
    protocol,
  }));
}

function readPublished(at: Cursor): number[] {
  const range = typeof at.value === "string" && /^(\d+)-(\d+)$/.exec(at.value);
  if (!range) return [portNumber(at, at.integer(0))];
  const first = Number(range[1]);
  const last = portNumber(at, Number(range[2]));
  if (last < first) at.fail(`"${at.text()}": a range begins with its lower port`);
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}

function hostOf(at: Cursor, text: string): Pick<Port, "host_ip"> {
  if (text === "") return {};
  const address = canonicalAddress(text.replace(/^\[(.*)\]$/, "$1"));
  return { host_ip: address ?? at.fail(`"${text}" is not an IP address: write it like 127.0.0.1`) };
}

/**
 * The address at the start of the short syntax: IPv6 in brackets, IPv4, or IPv6 without brackets.
 */
const LEADING_ADDRESS = /^(\[.*\]|\d+\.[\d.]+|.*:.*:.*(?=:.*:)):/;

function readShort(at: Cursor): Port[] {
  const text = at.text();
  const match = SHORT.exec(text);
  if (!match) {
    at.fail(`"${text}" is not a port: write it like 8080:80, 8080:80/udp, 9000-9010:80-90 or 80`);
  }
  const [, firstPublished, lastPublished, firstTarget = "", lastTarget, protocol = "tcp"] = match;
  const host = hostOf(at, LEADING_ADDRESS.exec(text)?.[1] ?? "");
  const targets = rangeOf(at, firstTarget, lastTarget);
  const published = firstPublished === undefined
    ? undefined
    : rangeOf(at, firstPublished, lastPublished);
  // In `-90:80`, the end of a range without a start is only checked, and publishes nothing.
  if (!published && lastPublished !== undefined) portNumber(at, Number(lastPublished));
  if (targets.count < 1 || (published && published.count < 1)) {
    at.fail(`"${text}": a range begins with its lower port`);
  }
  // Several published ports can lead to a single target.
  if (published && published.count !== targets.count && targets.count !== 1) {
    at.fail(`"${text}": both ranges must hold the same number of ports`);
  }
  const length = published?.count ?? targets.count;
  at.expandsTo("ports", length);
  return Array.from({ length }, (_, i) => ({
    mode: "ingress",
    ...host,
    target: targets.count === 1 ? targets.first : targets.first + i,
    ...(published ? { published: published.first + i } : {}),
    protocol: protocolName(at, protocol),
  }));
}

function rangeOf(at: Cursor, from: string, to = from): { first: number; count: number } {
  const first = portNumber(at, Number(from));
  return { first, count: portNumber(at, Number(to)) - first + 1 };
}

function portNumber(at: Cursor, number: number): number {
  if (number > MAX_PORT) at.fail(`${number} is not a port: the highest one is ${MAX_PORT}`);
  return number;
}

function protocolName(at: Cursor, text: string): string {
  const name = text.toLowerCase();
  if (!["tcp", "udp", "sctp"].includes(name)) {
    at.fail(`protocol "${text}" is not one of tcp, udp, sctp`);
  }
  return name;
}
