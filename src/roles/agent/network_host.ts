import type { DesiredNetwork } from "../../core/network/desired_network.ts";
import type {
  FirewallListing,
  Guarded,
  NodePorts,
} from "../../core/network/firewall/guard_plan.ts";
import type { NameTable } from "../../core/network/names/names.ts";
import type { ObservedState } from "../../core/network/observed.ts";
import type { Operation } from "../../core/network/operations.ts";
import type { RulesHost } from "./mesh_rules.ts";
import type { OwnRoutes } from "../../model/networks/hidden_routes.ts";

/** The operations on the host machine; `src/adapters/network` implements them. */
export interface NetworkHost extends RulesHost {
  /**
   * Reads the state of the machine's networks. If `leaving` is true, a failure to read IPVS is
   * ignored, and IPVS is omitted from the result.
   */
  observe(signal: AbortSignal, leaving?: boolean): Promise<ObservedState>;
  execute(
    operations: readonly Operation[],
    signal: AbortSignal,
  ): Promise<readonly { readonly operation: Operation; readonly reason: string }[]>;
  /** Sets up encryption between nodes for encrypted networks; returns the number of changes. */
  applyEncryption(networks: readonly DesiredNetwork[], signal: AbortSignal): Promise<number>;
  /** The programs that listen on these ports on this machine, by `protocol/port`. */
  portUsers(
    ports: readonly {
      readonly protocol: "tcp" | "udp" | "sctp";
      readonly port: number;
      readonly count?: number;
    }[],
  ): Promise<ReadonlyMap<string, string>>;
  /** Returns the ports that this machine's tasks publish in host mode, as `protocol/port`. */
  taskPorts?(signal: AbortSignal): Promise<ReadonlySet<string>>;
  /** The routes of the machine itself, as they are now. */
  ownRoutes?(signal: AbortSignal): Promise<OwnRoutes>;
  dataPathMtu(address: string, signal: AbortSignal): Promise<number>;
  /**
   * Allows connections from outside to reach `bridge`, the bridge of the ingress network. Outside
   * connections to fleet's other bridges stay blocked. It also lets the containers on the
   * bridges of `patterns` reach the name server through the machine's firewall.
   */
  openMesh(
    bridge: string | undefined,
    patterns: readonly string[],
    signal: AbortSignal,
  ): Promise<void>;
  /** Turns IPv6 off on the bridge of a sealed network, and lets clients on 127.0.0.1 reach it. */
  sealBridge?(bridge: string): Promise<void>;
  /**
   * Applies the owner's firewall rules to the ports, and finds the clients that they block. With a
   * `recent` listing, it reads the firewall only if it must change a rule.
   */
  guardPorts(ports: NodePorts, signal: AbortSignal, recent?: FirewallListing): Promise<Guarded>;
  /** Calls `changed` when `openMesh` must run again. Runs until the signal aborts. */
  watchEngineRules?(changed: () => void, signal: AbortSignal): Promise<void>;
}

/** The node's name server; `src/adapters/dns` implements it. */
export interface NameServer {
  /** Sets the name table used to answer queries. A later call can spare the call of `table`. */
  setTable(table: () => NameTable): void;
  listenOn(
    addresses: readonly string[],
  ): Promise<readonly { readonly address: string; readonly reason: string }[]>;
}
