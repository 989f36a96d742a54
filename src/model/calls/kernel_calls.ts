/**
 * The requests that a manager can send to a node about its machine, such as its health, metrics and
 * saved logs. Each row declares one call; `node_call.ts` explains the fields.
 */
import { DayFigures } from "../metrics/day_figures.ts";
import { ContainerUse, type UsedDisk } from "../nodes/disk_use.ts";
import { GuardedPort, PortRules } from "../ports/guarded_port.ts";
import { bool, int, list, map, num, obj, oneOf, opt, str } from "../json.ts";
import { callTable, maybe, noArgs, reportOf, UNLIMITED } from "./node_call.ts";
import type { Health } from "../nodes/node_health.ts";
import { NodeUsage } from "../nodes/node_usage.ts";
import type { OverlayPath } from "../networks/overlay_path.ts";
import { SavedLog } from "../containers/saved_log.ts";
import type { TunnelState } from "../networks/tunnel.ts";
import { AskedPort } from "../ports/asked_port.ts";

const KIB = 1024;
const text = maybe(str, "");
const flag = maybe(bool, false);
const relayedLimits = { jsonBytes: 1024 * KIB, timeoutMs: UNLIMITED };

/**
 * The API relays these calls under `/fleet/self/` and `/fleet/nodes/ID/`. They have no time limit
 * here, because the API's client sets its own.
 */
export const MACHINE_CALLS = callTable({
  /** The node's version of fleet, and its time. */
  about: {
    ...relayedLimits,
    args: noArgs,
    answer: obj({
      Version: str,
      Commit: text,
      InnerAddr: opt(str),
      TimeMs: maybe(num, 0),
      /** Whether the node runs a new version that is not yet confirmed, and may still be undone. */
      Trial: flag,
      /** The version whose installation was undone; empty if none was. */
      RolledBack: text,
    }),
  },
  health: { ...relayedLimits, args: noArgs, answer: reportOf<Health>() },
  /** Tests whether the node can connect to `address`. `why` is the reason of a failure. */
  reach: {
    ...relayedLimits,
    args: obj({ address: text }),
    answer: obj({ ok: bool, ms: maybe(num, 0), why: text, at: opt(str), tunnelled: opt(bool) }),
  },
  /** Makes the node answer the UDP packets of another node's `probe`, on the returned port. */
  echo: {
    ...relayedLimits,
    args: obj({ port: maybe(int, 0), local: text }),
    answer: obj({ Port: int }),
  },
  /** Sends UDP test packets from `local` to the `echo` of another node at `address`. */
  probe: {
    ...relayedLimits,
    args: obj({ address: text, mtu: opt(int), local: text }),
    answer: list(obj({ ok: bool, why: text, changed: opt(bool) })),
  },
  /** Installs another version of fleet on the node. */
  upgrade: {
    ...relayedLimits,
    method: "POST",
    args: obj({
      source: text,
      version: text,
      channel: text,
      force: flag,
      unsigned: flag,
      allowDowngrade: flag,
      check: flag,
      /** With `check`, also fetches and runs the executable, and installs nothing. */
      rehearse: flag,
    }),
    answer: obj({ From: str, To: text, Warning: opt(str) }),
  },
  /** Changes the node's own address. */
  address: {
    ...relayedLimits,
    method: "POST",
    args: obj({ address: text, manager: flag, listenAddr: text, dataPathAddr: text }),
    answer: obj({ Address: str }),
  },
  wireguard: { ...relayedLimits, args: noArgs, answer: reportOf<Partial<TunnelState>>() },
  /** Tests the path of overlay networks from this node to the node `peer`. */
  overlay: {
    ...relayedLimits,
    args: obj({ peer: text }),
    answer: reportOf<OverlayPath>(),
  },
  disks: { ...relayedLimits, args: noArgs, answer: reportOf<UsedDisk[]>() },
});

const figureLimits = { jsonBytes: 256 * KIB, timeoutMs: 8_000 };
const quickLimits = { jsonBytes: 4 * KIB, timeoutMs: 2_000 };

/** The calls that managers make themselves, each with its own time limit. */
export const KERNEL_CALLS = callTable({
  /** The last day's metrics of the node, or of one service on it. */
  "day": { ...figureLimits, args: obj({ service: opt(str) }), answer: DayFigures },
  /**
   * Answers with a link that logs a person in to the dashboard. If `role` is empty, it answers with
   * the dashboard's plain address.
   */
  "dashboard": {
    ...quickLimits,
    args: obj({
      role: text,
      user: text,
      key: text,
      untilMs: maybe(num, 0),
      account: text,
      session: text,
    }),
    answer: obj({ URL: str }),
  },
  /**
   * What the node and its services use now. `quick` is 0 or 1. With 1, the node answers sooner, and
   * CPU is an average over up to five minutes.
   */
  "usage": { ...figureLimits, args: obj({ quick: opt(int) }), answer: NodeUsage },
  /** What the images, logs and written files of containers take. The node reads many folders. */
  "container-disk": {
    timeoutMs: 30_000,
    jsonBytes: 1024 * KIB,
    args: noArgs,
    answer: list(ContainerUse),
  },
  "has-container": { ...figureLimits, args: obj({ name: str }), answer: bool },
  /**
   * Lists the logs that the node has saved of removed containers. Every node is asked, so a node
   * that does not answer delays all logs by the time limit, which is therefore short.
   */
  "saved-logs": {
    ...quickLimits,
    jsonBytes: 1024 * KIB,
    args: obj({ name: str }),
    answer: list(SavedLog),
  },
  "saved-log": { timeoutMs: 10_000, args: obj({ task: str }), answer: "bytes" },
  /**
   * Asks how the node's firewall treats these published ports. `subnets` are those of the routing
   * mesh, which the node may not have yet.
   */
  "firewall": {
    timeoutMs: 8_000,
    args: obj({ ports: list(GuardedPort), subnets: list(str) }),
    answer: list(PortRules),
  },
  /** The programs that listen at these ports, by keys such as `tcp/80`. */
  "port-users": {
    timeoutMs: 5_000,
    args: obj({ ports: list(AskedPort) }),
    answer: map(str),
  },
  /** Whether a flush of the firewall has deleted the engine's iptables chains. */
  "lacks-engine-chains": { timeoutMs: 5_000, args: noArgs, answer: bool },
});

/** The calls about the dashboard that managers serve after `fleet ui enable`. */
export const DASHBOARD_CALLS = callTable({
  "dashboard-state": {
    ...quickLimits,
    args: noArgs,
    answer: obj({ Fingerprint: opt(str), Problem: opt(str), OwnURL: opt(str) }),
  },
  /** Uses up a login link. */
  "dashboard-link": {
    ...quickLimits,
    args: obj({ secret: str }),
    answer: obj({
      role: oneOf(["read-only", "operator"]),
      user: str,
      account: opt(obj({ id: str, session: opt(str) })),
      continued: opt(obj({ key: str, untilMs: num })),
    }),
  },
});
