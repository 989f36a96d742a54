import { dirname, resolve } from "node:path";
import { EndedLogs } from "../adapters/lone_sqlite/ended_logs.ts";
import { ProjectMounts } from "../adapters/docker/project_mounts.ts";
import { TaskSockets } from "../adapters/docker/task_sockets.ts";
import type { AgentHost } from "../roles/node/node_options.ts";
import type { RunningAgent } from "../roles/node/running.ts";
import { tracedExecutor } from "./tracing.ts";
import { DockerExecutor } from "../adapters/docker/executor.ts";
import { ContainerNames } from "../adapters/docker/container_names.ts";
import { SeenContainers } from "../adapters/docker/seen_containers.ts";
import { TaskFiles } from "../adapters/docker/task_files.ts";
import { inboundConnections } from "../adapters/host/connections.ts";
import type { DataKeys } from "../adapters/host/data_keys.ts";
import { AssignmentFiles } from "../adapters/host/assignment_files.ts";
import { LeaseFiles } from "../adapters/host/lease_files.ts";
import { ShellWatchdog } from "../adapters/host/lease_watchdog.ts";
import { installedCommand } from "./installed_command.ts";
import { realClock, realRandom } from "../adapters/host/real_clock.ts";
import { WorkerTaskStore } from "../adapters/sqlite/worker_task_store.ts";
import { Agent } from "../roles/agent/agent.ts";
import { AttachedContainers } from "../roles/agent/attached_containers.ts";
import { SessionTransport } from "../roles/node/session_transport.ts";
import { overlayNetworks } from "./overlay_networks.ts";
import { ANNOUNCE_TIMEOUT_MS, type NodeParts, workerPath } from "./node_parts.ts";
import { callLeader } from "../roles/node/leader_dial.ts";
import type { Awaited as AwaitedServices } from "../core/task/start_order.ts";
import { WebPorts } from "../adapters/docker/web_ports.ts";
import { Aliases } from "../adapters/docker/aliases.ts";
import type { Task } from "../model/tasks/task.ts";
import { bootId, uptimeMs } from "../adapters/host/uptime.ts";
import type { Worker } from "../roles/agent/worker.ts";
import type { RunningTasks } from "../features/node_part.ts";
import { removePlaceholders } from "../adapters/upgrade/old_files/placeholders.ts";

const ASK_TIMEOUT_MS = 10_000;

/** Timeout for asking the engine which containers would lose their network if this node left. */
const ENGINE_TIMEOUT_MS = 5_000;

/** Starts the part of this node that runs tasks. */
export async function startAgent(
  host: AgentHost,
  parts: NodeParts,
  databases: DataKeys,
): Promise<RunningAgent> {
  // The worker's own parts are made first, and ask it only once it runs.
  const worker = (): Worker => agent.worker;
  const stores = await openStores(host, parts, databases, worker, () => agent.describeAgain());
  const networks = openNetworks(host, parts, stores);
  const containers = openContainers(host, parts, { stores, networks, worker });
  const leaseFiles = new LeaseFiles(parts.options.dataDir, host.nodeId);
  const watchdog = openWatchdog(host.nodeId, parts);
  const registered = Promise.withResolvers<void>();
  const transport = new SessionTransport({
    dialer: host.dialer,
    bulk: host.bulk,
    managers: () => host.managers(),
    onUnreached: () => host.onUnreached(),
  });
  const own = { stores, networks, containers, leaseFiles, watchdog, transport };
  const agent: Agent = newAgent(host, parts, own, registered.resolve);
  // `fleet up` chooses the addresses that it prints within a second.
  networks.sync.onPortNews(() => agent.describeAgain());
  parts.local.tasks = runningTasks(agent, own);
  await agent.start();
  parts.local.announceRestart = () => agent.announceRestart();
  parts.local.prepareStop = (stop) => agent.prepareStop(stop);
  parts.local.sessionError = () => agent.sessionError;
  return runningAgent(agent, parts, own, registered.promise);
}

/** The adapters that an agent drives. */
interface Adapters {
  readonly stores: Awaited<ReturnType<typeof openStores>>;
  readonly networks: ReturnType<typeof overlayNetworks>;
  readonly containers: ReturnType<typeof openContainers>;
  readonly leaseFiles: LeaseFiles;
  readonly watchdog: ShellWatchdog;
  readonly transport: SessionTransport;
}

/** Its files are beside the socket, in memory, so a full disk cannot hold up a renewal. */
function openWatchdog(nodeId: string, { options, logger }: NodeParts): ShellWatchdog {
  const file = resolve(dirname(options.socket), `lease-${nodeId}`);
  const { command, args } = installedCommand();
  const standIn = [command, ...args, "__hold-lease", resolve(options.dataDir), nodeId, file];
  return new ShellWatchdog({ file, standIn, logger });
}

/** Opens what the node keeps for its tasks: their records, files, sockets and assignments. */
async function openStores(
  host: AgentHost,
  { options, engine, features, logger, local }: NodeParts,
  databases: DataKeys,
  worker: () => Worker,
  describeAgain: () => void,
) {
  const path = workerPath(options.dataDir);
  const store = await WorkerTaskStore.openOrRebuild(path, databases.keys(), logger);
  const folder = `${dirname(options.socket)}/fleet-tasks-${host.nodeId}`;
  const { ports } = features();
  const web = ports.beginProxy?.({
    nodeId: host.nodeId,
    taskFolder: folder,
    ensureInMemory: (): Promise<void> => files.ensureInMemory(),
    dataKeys: databases.keys(),
    describeAgain,
  });
  const sockets = new TaskSockets({
    // The path of a socket has at most 107 bytes.
    folder: `${dirname(options.socket)}/api-${host.nodeId.slice(0, 6)}`,
    engineSocket: engine.socket,
    serve: (connection, client) => local.serveTask!(connection, client),
    logger,
  });
  await sockets.resume();
  const files: TaskFiles = new TaskFiles(
    folder,
    {
      secret: (id) => worker().secret(id),
      config: (id) => worker().config(id),
    },
    web?.folders,
    [new ProjectMounts(options.dataDir, logger), sockets],
  );
  const storage = new AssignmentFiles({
    nodeId: host.nodeId,
    keys: databases.keys(),
    dataDir: options.dataDir,
    memoryFolder: folder,
    ensureInMemory: () => files.ensureInMemory(),
  });
  databases.opened(path, {
    get closed() {
      return store.closed;
    },
    reseal: () => storage.reseal().then(() => store.reseal()),
  });
  return { path, store, web, sockets, files, storage };
}

function openNetworks(
  host: AgentHost,
  { options, engine, logger, local }: NodeParts,
  { web }: Adapters["stores"],
): Adapters["networks"] {
  const networks = overlayNetworks(host, options, engine, logger, () => web?.problems());
  networks.sync.onSilence((silent) => web?.avoid(silent));
  local.networks = networks.sync;
  local.figures.agent = networks.facts;
  local.support = networks.support;
  return networks;
}

/** Makes the executor, and the watches of the engine's containers. */
function openContainers(
  host: AgentHost,
  { options, engine, savedLogs, features, logger, local }: NodeParts,
  { stores, networks, worker }: Pick<Adapters, "stores" | "networks"> & { worker: () => Worker },
) {
  let toldHostname: string | undefined;
  const webPorts = new WebPorts(engine);
  const tasks = (): Task[] =>
    worker().tasks().map(({ task, status }) => ({ ...task, Status: status }));
  const aliases = new Aliases({ engine, logger, overlays: networks.sync, tasks });
  const names = new ContainerNames(engine, logger, host.nodeId, () => networks.sync.hides());
  networks.sync.onNames(() => {
    aliases.look();
    names.wake();
  });
  local.renamed = () => names.renamed();
  const executor = new DockerExecutor({
    engine,
    logger,
    nodeId: host.nodeId,
    hostname: options.hostname,
    toldHostname: () => toldHostname,
    files: stores.files,
    names,
    overlays: networks.sync,
    aliases,
    overlaySupport: networks.recentSupport,
    webPortUser: (signal) => webPorts.user(signal),
    receiverStatus: stores.web?.receiverStatus,
    savedLogs,
    sqliteLogs: new EndedLogs(engine, options.dataDir, logger),
    ...features().ports,
  });
  if (local.tracer) tracedExecutor(executor, host.nodeId, local.tracer);
  const look = new SeenContainers(engine);
  const attached = new AttachedContainers({
    look,
    places: host.attachments,
    tasks,
    clock: realClock,
    logger,
  });
  return {
    executor,
    attached,
    /** Takes the name by which the leader knows this node. */
    setHostname: (hostname: string | undefined) => void (toldHostname = hostname),
    /** Runs the watches until the signal aborts. */
    async watch(onWebPorts: () => void, signal: AbortSignal): Promise<void> {
      const watching = webPorts.watch(onWebPorts, signal);
      await Promise.all([
        aliases.run(signal),
        look.run(signal),
        attached.run(signal),
        watching,
        names.run(signal),
        removePlaceholders(engine, host.nodeId, signal),
      ]);
    },
  };
}

function newAgent(
  host: AgentHost,
  { engine, upgrader, answers, features, logger }: NodeParts,
  { stores, networks, containers, leaseFiles, watchdog, transport }: Adapters,
  onSession: () => void,
): Agent {
  const { ports } = features();
  const { store, storage, web } = stores;
  const agent: Agent = new Agent({
    transport,
    askAwaited: async () => {
      const limits = { signal: AbortSignal.timeout(ASK_TIMEOUT_MS) };
      return await callLeader(
        host.dialer,
        host.managers(),
        "tasks.awaited",
        {},
        limits,
      ) as AwaitedServices;
    },
    executor: containers.executor,
    store,
    storage,
    floating: ports.floating,
    clock: realClock,
    random: realRandom,
    logger: logger.with({ node: host.nodeId }),
    networks: networks.sync,
    proxy: web?.proxy,
    attached: (signal) => containers.watch(() => agent.describeAgain(), signal),
    dialEngine: () => engine.dial(),
    connections: { inbound: inboundConnections, remembered: networks.remembered },
    answers,
    listVolumes: ports.listVolumes,
    data: ports.data,
    leases: ports.witnessDoor && {
      nodeId: host.nodeId,
      storage: leaseFiles,
      door: ports.witnessDoor(),
      watchdog,
      uptimeMs,
      bootId,
    },
    onTime: (steadyMs) => host.onTime(steadyMs),
    onSession: (session) => {
      upgrader.confirm();
      containers.setHostname(session.hostname);
      host.onSession(session);
      onSession();
    },
    tls: { info: () => host.tlsInfo(), onChange: (listener) => host.onTlsChange(listener) },
  });
  return agent;
}

function runningTasks(agent: Agent, { networks, containers }: Adapters): RunningTasks {
  const { executor } = containers;
  return {
    worker: agent.worker,
    waitingTasks: () => agent.waitingTasks(),
    contact: () => agent.contact(),
    applied: (signal) => networks.sync.applied(signal),
    refusedNames: networks.refusedNames,
    // The managers must learn what the caller learns.
    describe: (signal) => (agent.describeAgain(), executor.describe(signal)),
    fetchImage: (...args) => executor.fetchImage(...args),
  };
}

function runningAgent(
  agent: Agent,
  parts: NodeParts,
  adapters: Adapters,
  registered: Promise<void>,
): RunningAgent {
  const { local } = parts;
  const { stores: { sockets, store }, networks, containers: { attached }, transport } = adapters;
  let open = true;
  const stop = async () => {
    if (!open) return;
    open = false;
    delete local.announceRestart;
    delete local.prepareStop;
    await agent.stop();
    sockets.close();
    await networks.close();
    store.close();
  };
  return {
    registered,
    followDataPath: () => {
      networks.sync.lookAgain();
      agent.describeAgain();
    },
    stop,
    attached: () => attached.running(AbortSignal.timeout(ENGINE_TIMEOUT_MS)).catch(() => []),
    followLeader: (nodeId) => transport.followLeader(nodeId),
    waitingStatuses: () => agent.waitingStatuses(),
    prepareLeave: () => agent.prepareStop("leave"),
    announceAbsence: async () => {
      const { promise: late, resolve } = Promise.withResolvers<void>();
      const timer = setTimeout(resolve, ANNOUNCE_TIMEOUT_MS);
      await Promise.race([agent.announceAbsence(), late]);
      clearTimeout(timer);
    },
    removeTasks: async () => {
      await stop();
      await removeAll(parts, adapters);
    },
  };
}

/** Removes the containers, networks and files of a node that leaves the cluster. */
async function removeAll(
  { savedLogs }: NodeParts,
  { stores, networks, containers: { executor }, leaseFiles, watchdog }: Adapters,
): Promise<void> {
  const { storage, files, path, web } = stores;
  const signal = AbortSignal.timeout(30_000);
  try {
    try {
      await Promise.all([executor.removeAll(signal), web?.remove(signal)]);
    } finally {
      await networks.sync.removeAll(signal);
    }
  } finally {
    // A node that has left the cluster must not keep secrets.
    storage.remove();
    await savedLogs.removeAll();
    await files.dispose();
    WorkerTaskStore.remove(path);
    leaseFiles.removeAll();
    watchdog.setDeadlines([]);
  }
}
