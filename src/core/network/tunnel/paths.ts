import { inRange } from "../../../base/address_range.ts";
import { formatHostPort } from "../../../base/addresses.ts";
import type { TunnelMember, TunnelPlan, TunnelRoute } from "../../../model/networks/tunnel.ts";
import { linkAddress } from "./peers.ts";
import type { DevicePeer, DevicePeers } from "../../../model/networks/tunnel_device.ts";
import type { Probe } from "./probe.ts";

/** A direct path is given up after this many rounds without an answer. */
const LOST_ROUNDS = 3;
/** Rounds for each endpoint of a silent peer. WireGuard repeats a handshake after 5 s. */
const DWELL_ROUNDS = 6;
/**
 * A silent peer is removed and added again this often. WireGuard otherwise refuses it for as long
 * as its clock is behind its last handshake, as after a boot without a clock battery.
 */
const RENEW_ROUNDS = 60;
/** WireGuard's keys last this long, so a working path has a newer handshake. */
const HANDSHAKE_LIFE_MS = 180_000;
const MAX_HEARD_ENDPOINTS = 2;

export interface Surroundings {
  /** This machine's addresses with their prefix lengths. */
  readonly cidrs: readonly string[];
  /** Addresses at which this node has reached managers, by node id. */
  readonly dialled: Readonly<Record<string, string>>;
}

interface Link {
  member: TunnelMember;
  isUp: boolean;
  /** Questions since the last answer. */
  silent: number;
  /** The peer's last answer. It stays while only the peer's kernel answers. */
  sees?: Probe["sees"];
  /** The relay. It stays when no path is left, because the relay's agent may only be restarting. */
  via?: Link | undefined;
  /** The endpoint to set next. */
  next?: string | undefined;
  lastGood?: string | undefined;
  /** The endpoints tried since the last answer, or since all had their turn. */
  readonly tried: Set<string>;
  hasTriedLan: boolean;
}

const hostOf = (endpoint: string) => endpoint.replace(/:\d+$/, "");

/** Chooses the path to each other node: the LAN, another direct path, or a relay. */
export class TunnelPaths {
  /** By link address, in the order of the plan. */
  #links = new Map<string, Link>();
  #device: DevicePeers = new Map();
  #around: Surroundings = { cidrs: [], dialled: {} };
  #plan: Pick<TunnelPlan, "port" | "subnet"> = { port: 0, subnet: "" };

  /** Takes in the plan and the device. Paths that an earlier agent has set up stay in use. */
  update(
    plan: TunnelPlan,
    nodeId: string,
    device: DevicePeers,
    around: Surroundings,
    nowMs: number,
  ): void {
    [this.#plan, this.#device, this.#around] = [plan, device, around];
    const before = this.#links;
    this.#links = new Map();
    for (const member of plan.members.filter((one) => one.nodeId !== nodeId)) {
      const address = linkAddress(member.addr);
      const old = before.get(address);
      const { allowed = [], handshakeMs = -Infinity } = device.get(member.key) ?? {};
      const isUp = allowed.includes(member.addr) && nowMs - handshakeMs < HANDSHAKE_LIFE_MS;
      this.#links.set(
        address,
        old?.member.key === member.key
          ? Object.assign(old, { member })
          : { member, isUp, silent: 0, tried: new Set(), hasTriedLan: isUp },
      );
    }
    const holders = new Map<string, Link>();
    for (const link of this.#links.values()) {
      for (const addr of device.get(link.member.key)?.allowed ?? []) holders.set(addr, link);
    }
    for (const link of this.#links.values()) {
      const holder = holders.get(link.member.addr);
      link.via = holder === link ? undefined : holder;
      this.#observeEndpoint(link);
    }
  }

  #observeEndpoint(link: Link): void {
    const endpoint = this.#device.get(link.member.key)?.endpoint;
    if (!endpoint) return this.#tryNext(link);
    if (!link.isUp) return;
    link.lastGood = endpoint;
    if (link.hasTriedLan || this.#isNear(endpoint)) return;
    // If the peer is not there, its next packet restores the endpoint.
    link.hasTriedLan = true;
    link.next = this.#candidates(link).find((one) => this.#isNear(one));
  }

  /** Begins a round. Returns the link addresses to ask, and those whose kernel to ask as well. */
  round(): { readonly ask: string[]; readonly knock: string[] } {
    const knock: string[] = [];
    for (const [address, link] of this.#links) {
      if (link.silent >= LOST_ROUNDS) link.isUp = link.hasTriedLan = false;
      if (link.isUp && link.silent > 0) knock.push(address);
      if (++link.silent % DWELL_ROUNDS === 0) this.#tryNext(link);
    }
    return { ask: [...this.#links.keys()], knock };
  }

  question(): Probe {
    const lacking = [...this.#links.values()].filter(({ isUp, silent }) => !isUp || silent > 1);
    return { lacks: lacking.map(({ member }) => member.addr) };
  }

  answer(lacks: readonly string[]): Probe {
    const asked = new Set(lacks);
    const seen = [...this.#links.values()].filter(({ isUp, member }) =>
      isUp && asked.has(member.addr)
    );
    return {
      sees: Object.fromEntries(seen.map(({ member, lastGood = "" }) => [member.addr, lastGood])),
    };
  }

  /** Whether the direct path to a link address works; undefined for a stranger. */
  isUp(address: string): boolean | undefined {
    return this.#links.get(address)?.isUp;
  }

  /** Notes an answer of a peer's agent, or of its kernel. Returns whether it was news. */
  heard(address: string, sees?: Probe["sees"]): boolean {
    const link = this.#links.get(address);
    if (!link) return false;
    const isNews = !link.isUp || JSON.stringify(sees ?? link.sees) !== JSON.stringify(link.sees);
    if (!link.isUp) link.next = undefined;
    link.isUp = true;
    // While only the kernel answers, it is asked in every round.
    link.silent = sees ? 0 : Math.min(link.silent, 1);
    link.sees = sees ?? link.sees;
    link.tried.clear();
    return isNews;
  }

  /** The peers that the device must have now. Each new endpoint is returned once. */
  takePeers(): DevicePeers {
    const allowed = new Map([...this.#links].map(([address, link]) => [link, [address]]));
    for (const link of this.#links.values()) {
      link.via = link.isUp ? undefined : this.#relaysTo(link)[0] ?? link.via;
      allowed.get(link.via ?? link)!.push(link.member.addr);
    }
    const peers = new Map<string, DevicePeer>();
    for (const [link, addresses] of allowed) {
      if (link.silent % RENEW_ROUNDS === RENEW_ROUNDS - 1) continue;
      peers.set(link.member.key, { allowed: addresses.sort(), endpoint: link.next });
      link.next = undefined;
    }
    return peers;
  }

  routes(nowMs: number): TunnelRoute[] {
    return [...this.#links.values()].map((link) => {
      const { isUp, via, member } = link;
      const { endpoint, handshakeMs } = this.#device.get((via ?? link).member.key) ?? {};
      const isRelayed = via !== undefined && this.#relaysTo(link).includes(via);
      const direct = this.#isNear(endpoint ?? "") ? "lan" : "direct";
      return {
        NodeID: member.nodeId,
        Path: isUp ? direct : isRelayed ? "relayed" : "none",
        ...(via ? { Via: via.member.nodeId } : {}),
        ...(endpoint ? { Endpoint: endpoint } : {}),
        ...(handshakeMs ? { HandshakeAgoMs: Math.max(0, nowMs - handshakeMs) } : {}),
      };
    });
  }

  /** Both ends must choose the same relay, so both take the first in the plan that reaches both. */
  #relaysTo({ member }: Link): Link[] {
    return [...this.#links.values()].filter(({ isUp, sees }) =>
      isUp && sees?.[member.addr] !== undefined
    );
  }

  #tryNext(link: Link): void {
    if (link.next) return;
    const candidates = this.#candidates(link);
    if (candidates.every((one) => link.tried.has(one))) link.tried.clear();
    link.next = candidates.find((one) => !link.tried.has(one));
    if (link.next) link.tried.add(link.next);
  }

  #candidates(link: Link): string[] {
    const { cidrs, dialled } = this.#around;
    const { port, subnet } = this.#plan;
    const { nodeId, addr, hosts } = link.member;
    const told = [dialled[nodeId], ...hosts].flatMap((host) =>
      host ? formatHostPort({ host, port }) : []
    );
    const heard = new Set(this.#relaysTo(link).flatMap(({ sees }) => sees?.[addr] || []));
    const all = new Set([
      ...told.filter((one) => this.#isNear(one)),
      ...[...heard].slice(0, MAX_HEARD_ENDPOINTS),
      ...told,
      ...link.lastGood ? [link.lastGood] : [],
    ]);
    const isOwn = (host: string) => cidrs.some((cidr) => cidr.startsWith(`${host}/`));
    return [...all].filter((one) => !isOwn(hostOf(one)) && !inRange(hostOf(one), subnet));
  }

  #isNear(endpoint: string): boolean {
    return this.#around.cidrs.some((cidr) => inRange(hostOf(endpoint), cidr));
  }
}
