import type {
  FirewallListing,
  Guarded,
  NodePorts,
} from "@/src/core/network/firewall/guard_plan.ts";
import { type Logger, silentLogger } from "@/src/base/log.ts";
import type { IpvsService } from "@/src/core/network/balancing/ipvs.ts";
import type { ObservedState } from "@/src/core/network/observed.ts";
import { assume, type Operation } from "@/src/core/network/operations.ts";
import type { NameTable } from "@/src/core/network/names/names.ts";
import { relayedKey, type RelayedPort } from "@/src/core/network/relay/relayed_ports.ts";
import { desiredState } from "@/src/core/network/desired.ts";
import { applyToPicture, EMPTY_PICTURE } from "@/src/core/network/picture.ts";
import type { Assignments } from "@/src/model/calls/session.ts";
import { ManualClock } from "./manual_clock.ts";
import type { ChangeWatch } from "@/src/roles/agent/audit_need.ts";
import { NetworkSync } from "@/src/roles/agent/network_sync.ts";
import { PeerWatch } from "@/src/roles/agent/peer_watch.ts";
import { FakeNft } from "./fake_nft.ts";
import { NOTHING_OBSERVED } from "./observed_state.ts";
import type { Flow } from "@/src/core/network/balancing/stale_flows.ts";

export const FACTS = {
  nodeId: "n1",
  dataPathAddr: "192.168.1.1",
  dataPathMtu: 1500,
  apiPort: 2377,
};
export const ASSIGNED: Assignments = {
  kind: "complete",
  appliesTo: 0,
  resultsIn: 1,
  remove: [],
  update: [{
    kind: "network",
    id: "net",
    network: {
      name: "back",
      vni: 4096,
      port: 4789,
      subnet: "10.0.0.0/24",
      gateway: "10.0.0.2",
      internal: false,
      peers: [],
    },
  }],
};

/** A flow to UDP port 514 of the node, which the kernel sends to `real`. */
function flowTo(real: string): Flow {
  const [client, asked] = ["192.168.1.50", FACTS.dataPathAddr];
  const ports = { port: 514, realPort: 514 };
  return { protocol: "udp", client, asked, real, seenAs: client, isLocal: true, ...ports };
}

/**
 * Sets up a fake host that executes operations instantly. `failures` is the number of initial
 * attempts that fail. If `foreign` is set, the host's engine has a local network with the same name
 * as the cluster's network.
 */
export function setUp(options: { failures?: number; foreign?: boolean; watch?: ChangeWatch } = {}) {
  const clock = new ManualClock();
  const warnings: string[] = [];
  const logger: Logger = { ...silentLogger, log: (_level, message) => warnings.push(message) };
  let failures = options.failures ?? 0;
  let state: ObservedState = options.foreign
    ? { ...NOTHING_OBSERVED, foreignNames: new Set(["back"]) }
    : NOTHING_OBSERVED;
  const done: Operation[][] = [];
  const forgotten: string[] = [];
  const nft = new FakeNft();
  const host = {
    nft,
    state: () => state,
    change: (next: ObservedState) => void (state = next),
    observe: () => Promise.resolve({ ...state, ruleset: nft.listing("ip") }),
    execute: (operations: readonly Operation[]) => {
      done.push([...operations]);
      if (failures-- > 0) {
        return Promise.resolve(operations.map((operation) => ({ operation, reason: "busy" })));
      }
      const desired = desiredState(applyToPicture(EMPTY_PICTURE, ASSIGNED), FACTS);
      state = assume(desired, state);
      return Promise.resolve([]);
    },
    patchRuleset: nft.patchRuleset,
    listRules: nft.listRules,
    shortenMemory: () => Promise.resolve(true),
    forget: (stale: readonly Flow[]) => {
      forgotten.push(...stale.map(({ real }) => real));
      return Promise.resolve();
    },
    flows: () => Promise.resolve(["10.0.0.7", "172.17.0.2", FACTS.dataPathAddr].map(flowTo)),
    portUsers: () => Promise.resolve(new Map<string, string>()),
    applyEncryption: () => Promise.resolve(0),
    applyIpvs: (services: readonly IpvsService[]) => {
      state = { ...state, ipvs: services };
      return Promise.resolve();
    },
    dataPathMtu: () => Promise.resolve(1500),
    guardPorts: (
      _ports: NodePorts,
      _signal?: AbortSignal,
      _recent?: FirewallListing,
    ): Promise<Guarded> => Promise.resolve({ forwarded: [], blocked: [] }),
    openMesh: () => Promise.resolve(),
  };
  let table: () => NameTable = () => ({ networks: [] });
  const relayed = new Map<string, readonly string[]>();
  const names = {
    setTable: (next: () => NameTable) => void (table = next),
    listenOn: () => Promise.resolve([]),
  };
  const relay = (protocol: string) => ({
    serve: (ports: readonly RelayedPort[]) => {
      relayed.set(protocol, ports.map(relayedKey));
      return new Map<string, string>();
    },
  });
  const dead = new Set<string>();
  const asked: string[] = [];
  const probes = {
    send: (address: string) => void asked.push(address),
    answered: () => asked.splice(0).filter((address) => !dead.has(address)),
    close() {},
  };
  const sync = new NetworkSync({
    peers: new PeerWatch({ probes, clock, logger }),
    nodeId: "n1",
    dataPathAddr: FACTS.dataPathAddr,
    apiPort: 2377,
    host,
    names,
    relays: { tcp: relay("tcp"), udp: relay("udp"), sctp: relay("sctp") },
    ...(options.watch && { watchChanges: () => options.watch }),
    clock,
    logger,
  });
  const stop = new AbortController();
  const running = sync.run(stop.signal);
  return {
    sync,
    clock,
    host,
    done,
    dead,
    forgotten,
    relayed,
    warnings,
    names: () => table(),
    end: async () => {
      stop.abort();
      await running;
    },
  };
}

/**
 * Builds assignments that contain the ingress network and the given services. Each service
 * publishes one port and has one task.
 */
export function publishing(...services: { name: string; published: number; since: string }[]) {
  const [item] = ASSIGNED.update;
  if (item?.kind !== "network") throw new Error("the assignment is a network");
  return {
    ...ASSIGNED,
    update: [
      { ...item, network: { ...item.network, ingress: true as const } },
      ...services.flatMap(({ name, published, since }, i) => [{
        kind: "service" as const,
        id: `s${i}`,
        service: {
          name,
          networks: [],
          ports: [
            { protocol: "tcp" as const, published, target: 80 },
            { protocol: "udp" as const, published, target: 80 },
          ],
          since,
        },
      }, {
        kind: "endpoint" as const,
        id: `t${i}`,
        endpoint: {
          nodeId: "n2",
          serviceId: `s${i}`,
          names: [],
          addresses: [{ networkId: "net", address: `10.0.0.${20 + i}` }],
          serving: true,
        },
      }]),
    ],
  };
}
