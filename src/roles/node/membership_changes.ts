import type { InitRequest, JoinRequest, RestoreRequest } from "../../api/backend.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import { initialClusterSpec } from "../../core/control/cluster.ts";
import { applyForcedSettings, type ForcedSettings } from "../../core/control/forced_cluster.ts";
import type { BackupFacts } from "../../model/cluster/backup.ts";
import type { TlsCredentials } from "../../model/calls/rpc.ts";
import { forceNewCluster } from "../manager/force_new_cluster.ts";
import { Manager } from "../manager/manager.ts";
import type { RaftLog } from "../manager/raft_ports.ts";
import { WriteContext } from "../manager/write_context.ts";
import {
  foundersAddresses,
  hostOf,
  joinersAddress,
  ownAddresses,
  recoveredAddresses,
  resolveAdvertiseAddress,
  resolveListenAddress,
} from "./addresses.ts";
import { checkAvailability } from "./admission.ts";
import * as backups from "./backup.ts";
import { foundCluster, maybeRotateToExternalRoot, networkingOf, specOf } from "./founding.ts";
import { HeldCredentials, type Identity, saveIdentity } from "./identity.ts";
import { type Applicant, joinCluster, previewCluster } from "./joining.ts";
import {
  checkLeave,
  containersThatLose,
  leaveCluster,
  managersToTell,
  refuseLeaveOutside,
  takeBackJoin,
  tellLeaving,
} from "./leaving.ts";
import type { MemberLife } from "./member_life.ts";
import { listenForNodes } from "./node_listener.ts";
import type { FleetNodeOptions } from "./node_options.ts";
import { becomeManager } from "./role_change.ts";
import { halt } from "./running.ts";
import { LOCKED } from "./sentences.ts";
import { storedMembership } from "./stored_membership.ts";
import { expectsTunnel, hiddenManagerWarnings, natWarnings } from "./tunnel/nat_warning.ts";
import { hidingRefusals } from "../../model/networks/hidden_routes.ts";
import type { IssueReply } from "../manager/certificate_authority.ts";
import { isOwnable } from "./address_choice.ts";
import { hasOwnPublicIPv4, internetAddresses } from "../../model/networks/internet_addresses.ts";
import type { JoinPreview } from "../../model/ports/node_mesh.ts";

/**
 * How long `init` and `join` wait for this node's agent to open its first session with a manager.
 */
const REGISTER_MS = 10_000;

export async function init(
  options: FleetNodeOptions,
  life: MemberLife,
  request: InitRequest,
): Promise<string> {
  // As in Swarm, a node without a cluster has nothing to continue, and founds a new one.
  if (request.ForceNewCluster && isMember(options, life)) {
    return await recover(options, life, request);
  }
  life.assertOutside();
  const { trust, clock, random } = options;
  const addresses = foundersAddresses(request, options);
  if (request.Spec) initialClusterSpec(request.Spec);
  const availability = checkAvailability(request.Availability);
  const own = options.interfaces.list().filter(isOwnable);
  const isPublic = hasOwnPublicIPv4(internetAddresses(own, hostOf(addresses.advertiseAddr)));
  await options.checkEngine();
  const nodeId = await life.fromOutside(async () => {
    const { identity, credentials, foundation } = foundCluster({
      request,
      ...addresses,
      availability,
      trust,
      random,
      nowMs: clock.now(),
    });
    return await found(
      options,
      life,
      { ...identity, ...addresses },
      credentials,
      (log) => Manager.found(log, identity.nodeId),
      async (manager) => {
        await manager.bootstrap({ ...foundation, isPublic });
        await maybeRotateToExternalRoot(manager, request);
      },
    );
  });
  await registered(options, life);
  return nodeId;
}

/** A node that is locked or could not start is a member too. */
function isMember(options: FleetNodeOptions, life: MemberLife): boolean {
  return options.lock.locked || life.running !== undefined || Boolean(life.error) ||
    storedMembership(options) !== undefined;
}

/**
 * Waits until the node is ready, because scripts written for Docker often label the node or
 * replace the `ingress` network as soon as `init` or `join` has returned. Stops waiting after
 * {@link REGISTER_MS}: the node is a member even if it is not ready yet.
 */
async function registered(options: FleetNodeOptions, life: MemberLife): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const cancel = options.clock.after(REGISTER_MS, resolve);
  await Promise.race([promise, life.running?.agent?.registered]);
  cancel();
}

/**
 * Makes this node the only manager of a cluster. `fill` initialises the raft log, and `write`
 * makes the first change to the store.
 */
async function found(
  options: FleetNodeOptions,
  life: MemberLife,
  identity: Identity,
  credentials: TlsCredentials,
  fill: (log: RaftLog) => Promise<void>,
  write: (manager: Manager) => Promise<void>,
): Promise<string> {
  await life.enter(identity, credentials, async (running) => {
    running.listener = await listenForNodes(options, running);
    options.wipeLog();
    const log = options.openLog(true);
    running.log = log;
    await fill(log);
    life.startManager(running, log);
    await write(running.manager!);
  });
  return identity.nodeId;
}

export async function restore(
  options: FleetNodeOptions,
  life: MemberLife,
  file: Uint8Array,
  request: RestoreRequest,
): Promise<BackupFacts> {
  life.assertOutside();
  const { archive, trust, clock, checkEngine } = options;
  const backup = backups.readBackup(await archive.open(file, request.passphrase), options.features);
  const identity = backups.restoredIdentity(backup, request, options);
  await checkEngine();
  await life.fromOutside(() => {
    const { credentials, certificate } = backups.restoredCredentials(backup, trust, clock.now());
    return found(
      options,
      life,
      identity,
      credentials,
      (log) => Promise.resolve(backups.fillRestoredLog(log, backup)),
      (manager) =>
        manager.reorganise((tx) => {
          backups.beginRestored(tx, backup, identity, certificate);
          request.begin?.(tx, identity.nodeId);
        }),
    );
  });
  return backups.backupFacts(backup);
}

/**
 * Creates a single-manager cluster from this manager's data. This works even if the manager has
 * failed to start. The services, tokens and CA are kept. If the Raft log cannot be rewritten, the
 * manager stays in its old cluster: it resumes running, or starts as soon as it can.
 */
async function recover(
  options: FleetNodeOptions,
  life: MemberLife,
  request: InitRequest,
): Promise<string> {
  return await life.exclusively(async () => {
    const { identity: before, credentials } = managerToRecover(options, life);
    const addresses = recoveredAddresses(request, before, options.interfaces);
    const { nodeId } = before;
    const managers = [{ nodeId, addr: addresses.advertiseAddr }];
    const alone = {
      ...before,
      ...addresses,
      managers,
      ...(request.AdvertiseAddr ? { hasMoved: true } : {}),
    };
    const settings: ForcedSettings = {
      nodeId,
      spec: specOf(request),
      availability: request.Availability ? checkAvailability(request.Availability) : undefined,
      ...networkingOf(request),
    };
    await life.stop();
    const failures: unknown[] = [];
    const rewritten = await rewriteLog(options, alone, settings).catch((error: unknown) => {
      failures.push(error);
      return before;
    });
    await life.resume(rewritten, credentials).catch((error: unknown) => failures.push(error));
    if (failures.length > 0) throw failures[0];
    // An empty write, used to wait until this manager is the leader and accepts requests.
    await life.running!.manager!.reorganise(() => {});
    return nodeId;
  });
}

function managerToRecover(
  options: FleetNodeOptions,
  life: MemberLife,
): { identity: Identity; credentials: HeldCredentials } {
  if (options.lock.locked) throw new FleetError("unavailable", LOCKED);
  if (life.running?.manager) return life.running;
  const stored = life.running ? undefined : storedMembership(options);
  if (stored?.identity.role === "manager") {
    return { ...stored, credentials: new HeldCredentials(stored.credentials) };
  }
  throw new FleetError(
    "unavailable",
    "--force-new-cluster recovers a cluster from a manager's data, and this node is not a manager; run it on a remaining manager",
  );
}

/**
 * Atomically rewrites the stored Raft log so that this node is the cluster's only manager.
 * `alone` is the node's identity in that cluster.
 * @throws FleetError unavailable if this manager has not caught up since it joined; invalid for
 * settings that the cluster cannot take
 */
async function rewriteLog(
  options: FleetNodeOptions,
  alone: Identity,
  settings: ForcedSettings,
): Promise<Identity> {
  const log = options.openLog(false);
  try {
    if (log.lastIndex() < (alone.joinedIndex ?? 0)) {
      throw new FleetError(
        "unavailable",
        "this manager has not received the cluster's state since it joined, so it cannot continue the cluster: run it on another manager, or restore a backup",
      );
    }
    await forceNewCluster(log, {
      features: options.features,
      nodeId: alone.nodeId,
      nowMs: options.clock.now(),
      begin: (tx) => {
        backups.beginAgain(tx, alone);
        const members = () => [{ nodeId: alone.nodeId, reachable: true }];
        applyForcedSettings(new WriteContext(tx, options, { members }), settings);
      },
    });
  } finally {
    log.close();
  }
  saveIdentity(options.files, alone);
  return alone;
}

function applicantOf(
  { interfaces, network, trust, clock, listenAddr }: FleetNodeOptions,
  request: JoinRequest,
): Required<Applicant> {
  const { RemoteAddrs: remoteAddrs = [], JoinToken: token = "", AdvertiseAddr: given } = request;
  const listen = resolveListenAddress(request.ListenAddr || listenAddr, interfaces);
  const own = interfaces.list().filter(isOwnable);
  // A machine with both families takes the family of its cluster.
  const advertised = given
    ? hostOf(resolveAdvertiseAddress({ given, listen, interfaces }))
    : remoteAddrs[0]?.startsWith("[") && own.find(({ address }) => address.includes(":"))?.address;
  const internetAddrs = internetAddresses(own, advertised || "");
  return { remoteAddrs, token, internetAddrs, network, trust, nowMs: clock.now() };
}

export async function previewJoin(
  options: FleetNodeOptions,
  life: MemberLife,
  request: JoinRequest,
): Promise<JoinPreview> {
  life.assertOutside();
  return await previewCluster({
    ...applicantOf(options, request),
    publicPorts: request.PublicPorts,
  });
}

export async function join(
  options: FleetNodeOptions,
  life: MemberLife,
  request: JoinRequest,
): Promise<string[]> {
  life.assertOutside();
  const { interfaces, network } = options;
  const listenAddr = resolveListenAddress(
    request.ListenAddr || options.listenAddr,
    interfaces,
  );
  const availability = checkAvailability(request.Availability);
  const advertised = { given: request.AdvertiseAddr, listen: listenAddr, interfaces };
  const addressesFor = (advertiseAddr: string) =>
    ownAddresses({ listenAddr, advertiseAddr }, request.DataPathAddr, interfaces);
  addressesFor(request.AdvertiseAddr ? resolveAdvertiseAddress(advertised) : listenAddr);
  await options.checkEngine();
  let subnets: IssueReply["subnets"];
  const warnings = await life.fromOutside(async () => {
    const applicant = applicantOf(options, request);
    const joined = await joinCluster({
      ...applicant,
      availability,
      publicPorts: request.PublicPorts,
    });
    const { reply, credentials, managerAddr } = joined;
    subnets = reply.subnets;
    try {
      const advertiseAddr = await joinersAddress(advertised, { role: reply.role, managerAddr });
      const identity: Identity = {
        nodeId: reply.nodeId,
        clusterId: reply.clusterId,
        role: reply.role,
        ...addressesFor(advertiseAddr),
        managers: [{ nodeId: joined.managerId ?? "", addr: managerAddr, via: managerAddr }],
      };
      options.wipeLog();
      await life.enter(identity, credentials, async (running) => {
        if (reply.hasTunnel) await running.tunnel.enter();
        if (reply.role === "manager") {
          await becomeManager(options, running, life.startManager);
        }
      });
      return natWarnings(reply, request, interfaces);
    } catch (error) {
      await takeBackJoin(joined, network);
      throw error;
    }
  });
  await registered(options, life);
  // Only the first session tells a worker the manager's own address.
  const { running } = life;
  if (running && expectsTunnel(running.identity)) warnings.length = 0;
  else if (warnings.length === 0 && !request.DataPathAddr && running && !running.tunnel.state()) {
    warnings.push(...await hiddenManagerWarnings(running.identity, interfaces));
  }
  warnings.push(...hidingRefusals(subnets ?? {}, await interfaces.routes?.() ?? {}));
  for (const warning of warnings) options.logger.log("warn", warning);
  return warnings;
}

/** Returns warnings, because a node that has left is in no list of problems. */
export async function leave(
  options: FleetNodeOptions,
  life: MemberLife,
  force: boolean,
): Promise<readonly string[]> {
  const running = life.running;
  if (!running) {
    const { locked } = options.lock;
    if (force && (life.error || locked)) {
      await life.exclusively(() => life.forget());
      return [];
    }
    refuseLeaveOutside({ locked, error: life.error });
  }
  const lost = containersThatLose(await running.agent?.attached() ?? []);
  if (!force) await checkLeave(running.manager, lost);
  else if (lost) options.logger.log("warn", `leaving by force: ${lost}`);
  return await life.exclusively(async () => {
    await running.agent?.prepareLeave?.();
    if (running.manager) {
      await leaveCluster(running.manager, running.dialer, options.logger);
    }
    const told = managersToTell(running);
    life.release();
    const agent = running.agent;
    await agent?.announceAbsence?.();
    await halt(running, options.logger);
    await tellLeaving(running.dialer, told, options.logger);
    const warnings: string[] = [];
    await agent?.removeTasks().catch((error: unknown) => {
      warnings.push(
        `containers of the cluster may still run here (${
          messageOf(error)
        }): find them with docker ps, and stop them`,
      );
      options.logger.log("warn", "some containers could not be removed", {
        error: messageOf(error),
      });
    });
    await life.forget();
    return warnings;
  });
}
