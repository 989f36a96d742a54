import { parseHostPort } from "../../base/addresses.ts";
import { messageOf } from "../../base/errors.ts";
import { Attachments } from "./attachments.ts";
import { type Identity, keepingVia, saveIdentity } from "./identity.ts";
import type { AgentHost, FleetNodeOptions } from "./node_options.ts";
import { followToldRoot } from "./prepare_running.ts";
import { managerAddresses, type Running } from "./running.ts";
import { cachedTlsInfo } from "./trust_root.ts";
import { hostOf } from "./addresses.ts";
import { internetAddresses, publicSide } from "../../model/networks/internet_addresses.ts";
import { isOwnable } from "./address_choice.ts";

const RETRY_MS = 30_000;

/**
 * Creates the agent's interface to the node that it runs on. Through this interface, the agent
 * reads information about the node, and passes on the updates that the managers send during a
 * session.
 */
export function agentHost(options: FleetNodeOptions, running: Running): AgentHost {
  const { trust, clock, files, logger } = options;
  const tlsInfo = cachedTlsInfo(trust);
  let isSaved = true;
  let cancelRetry = () => {};
  const saveManagers = () => {
    if (!isSaved) saveIdentity(files, running.identity);
    isSaved = true;
  };
  /**
   * Saves information received from the managers, and tries again after a failure. Throwing would
   * end the session before the node has received its tasks.
   */
  const keep = () => {
    cancelRetry();
    if (running.halted) return;
    for (const store of [saveManagers, () => followToldRoot(options, running)]) {
      try {
        store();
      } catch (error) {
        logger.faults?.note("state-unstored", error);
        logger.log("warn", `news from the managers could not be stored yet: ${messageOf(error)}`);
        cancelRetry();
        cancelRetry = clock.after(RETRY_MS, keep);
      }
    }
  };
  const ownAddresses = () => options.interfaces.list().filter(isOwnable);
  const advertised = (): string => hostOf(running.identity.advertiseAddr);
  return {
    nodeId: running.identity.nodeId,
    get dataPathAddr() {
      return running.tunnel.dataPathAddr ?? running.identity.dataPathAddr;
    },
    get publicDataAddr() {
      const { identity: { nat, advertiseAddr }, tunnel } = running;
      return nat === "all" && !tunnel.dataPathAddr ? hostOf(advertiseAddr) : undefined;
    },
    internetAddrs: () => internetAddresses(ownAddresses(), advertised()),
    publicSide: () => publicSide(ownAddresses(), advertised()),
    apiPort: parseHostPort(running.identity.advertiseAddr, 0).port,
    dialer: running.dialer,
    bulk: running.bulk,
    managers: () => managerAddresses(running),
    attachments: new Attachments(() => running),
    tlsInfo: () => tlsInfo(running.credentials.current(), clock.now()),
    onTlsChange: (listener) => running.credentials.onChange(listener),
    onUnreached: () => running.search.begin(),
    onTime: (steadyMs) => running.manager?.clock.tell(steadyMs),
    onSession: ({ managers, role, renewCertificate, trustRoot, tunnel }) => {
      running.tunnel.tell(tunnel);
      running.search.end();
      if (rememberManagers(running, managers)) isSaved = false;
      running.toldTrustRoot = trustRoot;
      keep();
      if (role !== running.identity.role) running.renewal.renewNow();
      else if (renewCertificate) running.renewal.renewSoon();
    },
  };
}

/** Updates the list of known managers. Returns whether it has changed. */
function rememberManagers(running: Running, told: Identity["managers"]): boolean {
  if (told.length === 0) return false;
  const managers = keepingVia(running.identity, told);
  if (JSON.stringify(managers) === JSON.stringify(running.identity.managers)) return false;
  running.identity = { ...running.identity, managers };
  return true;
}
