/**
 * Finds the network namespace of the container behind an address. Only the kernel is asked: the
 * engine does not answer about a container while it starts it, or writes its state to the disk.
 */
import { inRange } from "../../base/address_range.ts";
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Origin } from "./exchange.ts";
import { cString, libc, O_CLOEXEC } from "./libc.ts";
import { RouteSocket } from "./route_socket.ts";

const CLONE_NEWNET = 0x4000_0000;
/** The pause between searches, so that questions with forged senders cannot keep the thread busy. */
const SEARCH_PAUSE_MS = 200;
/** Maximum number of processes that a search looks at. */
const MAX_PROCESSES = 50_000;

/** A process in a namespace. No descriptor stays open, because it would keep the namespace alive. */
interface Member {
  readonly path: string;
  /** Identifies the namespace, in case the pid is reused. */
  readonly link: string;
}

export class ContainerNamespaces {
  readonly #clock: Clock;
  /** By IPv4 address; each search replaces the map. */
  #members: ReadonlyMap<string, Member | undefined> = new Map();
  #search: Promise<void> | undefined;
  #searchedAt = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Undefined if no container on one of fleet's bridges has the address, or if several claim it. */
  async find(address: string): Promise<Origin | undefined> {
    if (!this.#isKnown(address)) await (this.#search ??= this.#searchSoon());
    const member = this.#members.get(address);
    return member && ((make) => inside(member, make));
  }

  #isKnown(address: string): boolean {
    const member = this.#members.get(address);
    return member !== undefined && addressesOf(member).includes(address);
  }

  async #searchSoon(): Promise<void> {
    const waitMs = Math.max(0, this.#searchedAt + SEARCH_PAUSE_MS - this.#clock.monotonic());
    await new Promise<void>((resolve) => this.#clock.after(waitMs, resolve));
    this.#search = undefined;
    try {
      this.#members = search();
    } finally {
      this.#searchedAt = this.#clock.monotonic();
    }
  }
}

/**
 * Any namespace can give itself any address, and a VPN's tunnel does. So an address counts only if
 * the namespace is plugged into the bridge of that address's subnet.
 */
function search(): Map<string, Member | undefined> {
  const found = new Map<string, Member | undefined>();
  const socket = new RouteSocket();
  try {
    const subnets = pluggedSubnets(socket);
    for (const member of namespaces()) {
      const id = withDescriptor(member, (fd) => socket.namespaceId(fd));
      const own = id === undefined ? undefined : subnets.get(id);
      if (!own) continue;
      for (const address of new Set(addressesOf(member))) {
        if (!own.some((subnet) => inRange(address, subnet))) continue;
        found.set(address, found.has(address) ? undefined : member);
      }
    }
  } finally {
    socket.close();
  }
  return found;
}

/** The subnets of the bridges that each namespace is plugged into, by the namespace's id. */
function pluggedSubnets(socket: RouteSocket): Map<number, string[]> {
  const subnets = new Map<number, string[]>();
  for (const { name, family, cidr } of Deno.networkInterfaces()) {
    if (family !== "IPv4" || !/^fl-\d+$/.test(name)) continue;
    for (const port of namesIn(`/sys/class/net/${name}/brif`)) {
      const id = socket.peerNamespaceId(port);
      if (id !== undefined) subnets.set(id, [...subnets.get(id) ?? [], cidr]);
    }
  }
  return subnets;
}

/** One process of each network namespace. */
function namespaces(): Iterable<Member> {
  const members = new Map<string, Member>();
  for (const pid of namesIn("/proc").filter((name) => /^\d+$/.test(name)).slice(0, MAX_PROCESSES)) {
    const path = `/proc/${pid}/ns/net`;
    const link = linkAt(path);
    if (link !== undefined && !members.has(link)) members.set(link, { path, link });
  }
  return members.values();
}

function addressesOf(member: Member): string[] {
  const interfaces = inside(member, () => Deno.networkInterfaces()) ?? [];
  return interfaces.filter(({ family }) => family === "IPv4").map(({ address }) => address);
}

let home = -1;

/** Moves only this thread, and only during `run`, which must be synchronous. */
function inside<T>(member: Member, run: () => T): T | undefined {
  if (home < 0) home = libc().open(cString("/proc/thread-self/ns/net"), O_CLOEXEC);
  return withDescriptor(member, (fd) => {
    if (home < 0 || libc().setns(fd, CLONE_NEWNET) !== 0) return undefined;
    try {
      return run();
    } finally {
      assert(libc().setns(home, CLONE_NEWNET) === 0, "the thread is back in the host's namespace");
    }
  });
}

function withDescriptor<T>({ path, link }: Member, use: (fd: number) => T): T | undefined {
  const fd = libc().open(cString(path), O_CLOEXEC);
  if (fd < 0) return undefined;
  try {
    return linkAt(`/proc/self/fd/${fd}`) === link ? use(fd) : undefined;
  } finally {
    libc().close(fd);
  }
}

function linkAt(path: string): string | undefined {
  try {
    return Deno.readLinkSync(path);
  } catch {
    // The process has ended.
    return undefined;
  }
}

function namesIn(folder: string): string[] {
  try {
    return [...Deno.readDirSync(folder)].map(({ name }) => name);
  } catch {
    // The bridge was removed.
    return [];
  }
}
