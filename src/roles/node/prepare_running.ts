import type { Role } from "../../model/nodes/node.ts";
import type { TlsCredentials } from "../../model/calls/rpc.ts";
import { BulkStreams } from "../bulk_streams.ts";
import { signOwn } from "../manager/certificate_authority.ts";
import { type HeldCredentials, type Identity, saveCredentials } from "./identity.ts";
import { refuseOf, retiredKey } from "./key_retirement.ts";
import type { FleetNodeOptions } from "./node_options.ts";
import { Renewal } from "./renewal.ts";
import type { Running } from "./running.ts";
import { followTrustRoot } from "./trust_root.ts";
import { ManagerSearch } from "./manager_search.ts";
import { NodeTunnel } from "./tunnel/node_tunnel.ts";
import { dialerWithTunnel } from "./tunnel/dialer.ts";

/** Builds the `Running` state of a cluster member, without starting anything. */
export function prepareRunning(
  options: FleetNodeOptions,
  identity: Identity,
  credentials: HeldCredentials,
  hooks: {
    readonly managers: (running: Running) => readonly string[];
    /** Called after a renewal, with the role that the cluster wants this node to have. */
    readonly onRole: (running: Running, role: Role) => Promise<void>;
  },
): Running {
  const { network, trust, clock, random, logger, files } = options;
  const plain = network.dialer(
    credentials,
    identity.clusterId,
    (peer, certPem) => refuseOf(running, trust)(peer, certPem),
  );
  const dialer = dialerWithTunnel(plain, clock, () => running.tunnel);
  const running: Running = {
    identity,
    credentials,
    dialer,
    tunnel: new NodeTunnel({
      nodeId: identity.nodeId,
      identity: () => running.identity,
      managers: () => hooks.managers(running),
      onChange: () => running.agent?.followDataPath?.(),
      device: options.wireguard,
      dialer,
      files,
      clock,
      logger,
    }),
    bulk: new BulkStreams({ dialer, clock }),
    manager: undefined,
    log: undefined,
    listener: undefined,
    agent: undefined,
    blocked: new Set(),
    halted: false,
    failure: undefined,
    toldTrustRoot: undefined,
    retirement: undefined,
    lifetime: new AbortController(),
    search: new ManagerSearch(options, () => running),
    renewal: new Renewal({
      credentials,
      trust,
      clock,
      random,
      logger,
      dialer,
      dialAnonymously: network.dialAnonymously,
      managers: () => hooks.managers(running),
      signHere: (csrPem) => {
        const { nodeId } = identity;
        const store = running.manager?.store;
        const own = store && signOwn(store, trust, { nodeId, csrPem, nowMs: clock.now() });
        // With a clock that is behind, the certificate could count as retired for its whole life.
        return own && retiredKey(store, trust, own.certPem) === undefined ? own : undefined;
      },
      onRenewed: async (renewed, role) => {
        saveCredentials(files, renewed);
        running.bulk.retire();
        followToldRoot(options, running);
        await hooks.onRole(running, role);
        running.retirement?.goOn();
      },
    }),
  };
  return running;
}

/** Updates the trusted root certificates to those reported in the latest session. */
export function followToldRoot(options: FleetNodeOptions, running: Running): void {
  const { trust, clock, logger, files } = options;
  followTrustRoot(running.toldTrustRoot, running.credentials, {
    trust,
    logger,
    nowMs: clock.now(),
    save: (next: TlsCredentials) => saveCredentials(files, next),
  });
}
