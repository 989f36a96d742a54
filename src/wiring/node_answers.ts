import type { AgentOptions } from "../model/cluster/agent_options.ts";
import type { BuildInfo } from "@/cli/environment.ts";
import type { Infer } from "../model/json.ts";
import { KERNEL_CALLS, MACHINE_CALLS } from "../model/calls/kernel_calls.ts";
import { unfitEngine } from "../model/nodes/unfit_engines.ts";
import { parseHostPort } from "../base/addresses.ts";
import { factsOf, FleetError, messageOf, withCause } from "../base/errors.ts";
import { machineFamily, missingOf } from "../base/installed.ts";
import { installCommand, type Program, programsOfNode } from "../base/programs.ts";
import type { Inspection } from "../adapters/docker/inspection.ts";
import { LABEL } from "../adapters/docker/labels.ts";
import { inspect } from "../adapters/crypto/certificates.ts";
import { type Engine, engineFind, engineGet } from "../adapters/docker/engine.ts";
import {
  disk,
  hasAddress,
  kernelFeatures,
  kernelVersion,
  mtuOf,
  ownAddresses,
} from "../adapters/health/machine.ts";
import { type EngineFolders, imageFolder } from "../adapters/docker/image_folder.ts";
import type { SavedLogs } from "../adapters/docker/saved_logs.ts";
import { freezeOf } from "../adapters/health/frozen_engine.ts";
import { containerUses, diskUses } from "../adapters/health/disk_use.ts";
import type { DayRecorder } from "../adapters/health/day_recorder.ts";
import { UsageMeter } from "../adapters/health/usage_meter.ts";
import { realClock } from "../adapters/host/real_clock.ts";
import { areEngineChainsGone, areEngineRulesGone } from "../adapters/network/engine_firewall.ts";
import { rulesOfPorts } from "../adapters/network/machine_firewall.ts";
import { areNamesBlocked } from "../adapters/health/names.ts";
import { isSetIdForbidden } from "../adapters/host/set_id_bits.ts";
import { testOverlayPath } from "../adapters/health/overlay_path.ts";
import type { SharedNetwork } from "../core/network/peers/shared_networks.ts";
import { echo, probe, reach } from "../adapters/health/paths.ts";
import type { Upgrader } from "../adapters/upgrade/upgrader.ts";
import type { LocalState } from "../api/backend.ts";
import { hiddenFrom } from "../model/networks/hidden_routes.ts";
import { renewalTime } from "../core/pki/renewal_schedule.ts";
import type { ImageSupport, OverlaySupport } from "../model/nodes/node.ts";
import type { WaitingTask } from "../roles/agent/resumption.ts";
import type { NetworkState } from "../roles/agent/network_report.ts";

import type { UiLinks } from "../api/routes/parts.ts";
import { type NodeCalls, serveCalls } from "../roles/exchange/node_calls.ts";
import type { AddressChange } from "../roles/node/address_change.ts";
import type { Reached } from "../model/networks/overlay_path.ts";
import type { TunnelState } from "../model/networks/tunnel.ts";
import { portUsers } from "../adapters/host/port_users.ts";

type OverlayCheck = (signal: AbortSignal) => Promise<OverlaySupport>;

const CHECKS_WITHIN_MS = 60_000;

interface Parts {
  readonly options: AgentOptions;
  readonly build: BuildInfo;
  readonly engine: Engine;
  readonly upgrader: Upgrader;
  readonly localState: () => LocalState;
  readonly changeAddress: (change: AddressChange) => Promise<string>;
  /**
   * Checks whether overlay networks work on this machine; undefined before the node joins a
   * cluster.
   */
  readonly overlaySupport: () => OverlayCheck | undefined;
  readonly networks: () => NetworkState | undefined;
  readonly tunnel: () => TunnelState | undefined;
  readonly waitingTasks: () => readonly WaitingTask[];
  readonly sharedWith: (nodeId: string) => readonly SharedNetwork[];
  readonly sessionError: () => unknown;
  readonly day: DayRecorder;
  readonly savedLogs: SavedLogs;
  readonly imageSupport: (() => ImageSupport) | undefined;
  /**
   * Returns the factory for login links to this node's dashboard; undefined if the node serves no
   * dashboard.
   */
  readonly uiLinks: () => UiLinks | undefined;
}

/**
 * Answers requests about this node. They come from managers and from the node's own socket, for
 * example for `fleet doctor` and `fleet upgrade`.
 */
export function kernelCalls(parts: Parts): NodeCalls {
  const { options, build, engine, upgrader, localState, overlaySupport, networks, day } = parts;
  const address = () => localState().innerAddr ?? localState().nodeAddr;
  const local = (wanted: string) => {
    if (!wanted || hasAddress(wanted)) return wanted || address();
    throw new FleetError("invalid", `${wanted} is not an address of this machine`);
  };
  const earlier = () => day.lastLook;
  const usage = new UsageMeter({ engine, clock: realClock, folder: options.dataDir, earlier });
  const machine = serveCalls(MACHINE_CALLS, {
    about: () => ({
      Version: build.version,
      Commit: build.commit,
      InnerAddr: localState().innerAddr,
      TimeMs: Date.now(),
      Trial: upgrader.state().trial,
      RolledBack: upgrader.state().rolledBack,
    }),
    health: async (_, { signal: asked }) => {
      const Frozen = await freezeOf(engine, realClock, asked);
      // The checks that need the engine give up at once if it is frozen, or if it freezes meanwhile.
      const signal = Frozen
        ? AbortSignal.abort(new FleetError("timeout", "the Docker Engine hangs"))
        : AbortSignal.any([asked, AbortSignal.timeout(CHECKS_WITHIN_MS)]);
      const support = Frozen ? undefined : await overlaySupport()?.(signal)
        .catch((error): OverlaySupport => ({ Problem: messageOf(error) }));
      const dataAddr = support?.Addr ?? address();
      return {
        Version: build.version,
        TimeMs: Date.now(),
        Engine: { ...await engineHealth(engine, signal), Frozen },
        Overlay: support?.Problem ?? "",
        Subnets: support?.Subnets,
        Routes: support?.Routes,
        Hidden: hiddenFrom(networks()?.subnets ?? {}, support ?? {}),
        Images: parts.imageSupport?.().Problem ?? "",
        Programs: lackingPrograms(localState()),
        NamesBlocked: await areNamesBlocked(engine, signal),
        EngineRulesGone: await areEngineRulesGone(engine, signal),
        Waiting: parts.waitingTasks(),
        SetIdForbidden: isSetIdForbidden(),
        Kernel: kernelFeatures(),
        KernelVersion: kernelVersion(),
        Networks: networksOf(networks()),
        Tunnel: parts.tunnel(),
        Disks: [disk(options.dataDir)],
        Mtu: address() === "" ? 0 : mtuOf(dataAddr),
        DataPath: address() === "" ? undefined : {
          Addr: dataAddr,
          Outer: support?.PublicAddr,
          IsChosen: dataAddr !== address(),
          Own: ownAddresses(),
        },
        SessionProblem: messageOf(parts.sessionError() ?? ""),
        SessionSuspect: factsOf(parts.sessionError())?.suspect,
        LostAddress: isUnspecified(address()) || hasAddress(address()) ? "" : address(),
        ...certificateLife(`${options.dataDir}/node.crt`),
        Trial: upgrader.state().trial,
        RolledBack: upgrader.state().rolledBack,
      };
    },
    disks: (_, { signal }) => diskUses(engine, options.dataDir, signal),
    address: async ({ manager, ...change }) => ({
      Address: await parts.changeAddress({ ...change, isManagers: manager }),
    }),
    wireguard: () => parts.tunnel() ?? {},
    reach: ({ address }) => reachAsDialled(address, localState()),
    echo: async (args) => ({ Port: (await echo(local(args.local), args.port)).port }),
    probe: async (args) => {
      const { host, port } = parseHostPort(args.address, 4789);
      const from = local(args.local);
      return await probe(from, host, port, Math.min(mtuOf(from), args.mtu || 1500));
    },
    overlay: ({ peer }, { signal }) => testOverlayPath(parts.sharedWith(peer), signal),
    upgrade: async ({ check, version, channel, ...rest }) => {
      const request = { ...rest, version: version || undefined, channel: channel || undefined };
      const { from, to, warning } = check && !request.rehearse
        ? await upgrader.check(request)
        : await upgrader.upgrade(request);
      return { From: from, To: to, Warning: warning };
    },
  });
  const others = serveCalls(KERNEL_CALLS, {
    "day": ({ service }) => day.of(service),
    "dashboard": (login) => ({ URL: dashboardLink(parts.uiLinks(), login) }),
    "usage": ({ quick }) => usage.now(quick === 1),
    "container-disk": (_, { signal }) => containerUses(engine, options.dataDir, signal),
    "has-container": async ({ name }, { signal }) => {
      const path = `/containers/${encodeURIComponent(name)}/json`;
      const found = await engineFind<Inspection & { Name?: string }>(engine, path, signal);
      // The engine also takes the name for the start of an id.
      return found?.Name === `/${name}` && found.Config.Labels?.[LABEL.owner] === undefined;
    },
    "firewall": (asked, { signal }) =>
      rulesOfPorts(engine, { ...asked, mesh: networks()?.mesh ?? "nftables" }, signal),
    "port-users": async ({ ports }) => Object.fromEntries(await portUsers(ports)),
    "lacks-engine-chains": (_, { signal }) => areEngineChainsGone(signal),
    "saved-logs": ({ name }) => parts.savedLogs.list(name),
    "saved-log": async ({ task }) => ReadableStream.from([await parts.savedLogs.read(task)]),
  });
  return { ...machine, ...others };
}

/** Tests an address. A manager is tried on every way that this node's agent takes. */
async function reachAsDialled(address: string, state: LocalState): Promise<Reached> {
  const tryAt = (text: string, defaultPort = 2377) => {
    const { host, port } = parseHostPort(text, defaultPort);
    return reach(host, port);
  };
  const [via, inner] = [state.managersVia?.get(address), state.managersInTunnel?.get(address)];
  const first = via === undefined || via === address ? undefined : await tryAt(via);
  const plain = first?.ok ? first : await tryAt(address);
  if (plain.ok) return plain;
  const last = inner === undefined ? plain : await tryAt(inner, parseHostPort(address, 0).port);
  if (last.ok) return { ...last, tunnelled: true };
  return first ? { ...plain, why: withCause(`${plain.why}, and at ${via}`, first.why) } : plain;
}

/**
 * Creates a login link to this node's dashboard, for a user who is logged in on another manager's
 * dashboard. The link grants the role given in the request.
 * @throws FleetError unavailable
 */
function dashboardLink(
  links: UiLinks | undefined,
  { role, user, account: id, session, ...continued }: Infer<typeof KERNEL_CALLS.dashboard.args>,
): string {
  if (!links || links.closedAt) {
    throw new FleetError("unavailable", "this node serves no dashboard to other machines");
  }
  if (role === "account") return links.create("read-only", user, continued, { id, session });
  if (role !== "operator" && role !== "read-only") return links.url;
  return links.create(role, user, continued);
}

const isUnspecified = (address: string) => ["", "0.0.0.0", "::"].includes(address);

/**
 * Lists the programs that the agent uses but that are not installed. Includes two install commands:
 * one for the required programs and one for the optional programs.
 */
function lackingPrograms({ state, manager }: LocalState) {
  // A node that is not in a cluster may still become a manager, so check for the programs of both
  // roles.
  const missing = missingOf(programsOfNode({ isWorker: state === "active" && !manager }));
  const lacking = (programs: readonly Program[]) => ({
    Names: programs.map(({ name }) => name),
    Without: [...new Set(programs.map(({ without }) => without))],
    Install: installCommand(programs, machineFamily()),
  });
  const required = missing.filter(({ optional }) => !optional);
  const optional = missing.filter(({ optional }) => optional);
  return {
    ...(required.length > 0 ? { Required: lacking(required) } : {}),
    ...(optional.length > 0 ? { Optional: lacking(optional) } : {}),
  };
}

async function engineHealth(engine: Engine, signal: AbortSignal) {
  try {
    const info = await engineGet<
      EngineFolders & {
        ServerVersion: string;
        OperatingSystem?: string;
        BuildahVersion?: string;
        SecurityOptions?: string[] | null;
        Driver?: string;
        CgroupDriver?: string;
        CgroupVersion?: string;
        MemoryLimit?: boolean;
        Swarm?: { LocalNodeState?: string };
      }
    >(engine, "/info", signal);
    const images = imageFolder(info);
    const swarm = info.Swarm?.LocalNodeState ?? "inactive";
    return {
      Version: info.ServerVersion,
      OperatingSystem: info.OperatingSystem ?? "",
      StorageDriver: info.Driver ?? "",
      Cgroups: `cgroups v${info.CgroupVersion ?? "1"}${
        info.CgroupDriver ? ` by ${info.CgroupDriver}` : ""
      }`,
      Problem: swarm === "inactive" ? "" : `the engine's own swarm mode is ${swarm}`,
      Unfit: unfitEngine(info),
      NoMemoryCgroup: info.MemoryLimit === false,
      Disk: diskOr(info.DockerRootDir),
      ImageDisk: images === info.DockerRootDir ? undefined : diskOr(images),
    };
  } catch (error) {
    return { Version: "", Problem: messageOf(error), Disk: undefined };
  }
}

function networksOf(state: NetworkState | undefined) {
  if (!state) return undefined;
  const { mesh = "", drift, audits, networks, problems, missing } = state;
  return {
    Mesh: mesh,
    Drift: drift,
    Audits: audits,
    Count: networks,
    Problems: problems,
    Missing: missing,
  };
}

function diskOr(path: string) {
  try {
    return disk(path);
  } catch {
    // This happens if the engine runs on another machine: its data folder then does not exist here.
    return undefined;
  }
}

/**
 * Returns the certificate's expiry time and renewal deadline, in milliseconds since 1970. Without a
 * certificate, the expiry time is 0.
 */
function certificateLife(path: string) {
  try {
    const life = inspect(Deno.readTextFileSync(path));
    return {
      CertificateFromMs: life.notBeforeMs,
      CertificateUntilMs: life.notAfterMs,
      CertificateDueMs: renewalTime(life, 1),
    };
  } catch {
    return { CertificateUntilMs: 0 };
  }
}
