import { dirname } from "node:path";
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
import { realClock, realRandom } from "../adapters/host/real_clock.ts";
import { WorkerTaskStore } from "../adapters/sqlite/worker_task_store.ts";
import { Agent } from "../roles/agent/agent.ts";
import { AttachedContainers } from "../roles/agent/attached_containers.ts";
import { SessionTransport } from "../roles/node/session_transport.ts";
import { overlayNetworks } from "./overlay_networks.ts";
import { ANNOUNCE_TIMEOUT_MS, type NodeParts, workerPath } from "./node_parts.ts";
import { levelsOf } from "../model/levels.ts";
import { FEATURES } from "./features.ts";
import { callLeader } from "../roles/node/leader_dial.ts";
import type { Awaited } from "../core/task/start_order.ts";
import { WebPorts } from "../adapters/docker/web_ports.ts";
import { Aliases } from "../adapters/docker/aliases.ts";
import type { Task } from "../model/tasks/task.ts";
import { bootId, uptimeMs } from "../adapters/host/uptime.ts";

const ASK_TIMEOUT_MS = 10_000;

/** Timeout for asking the engine which containers would lose their network if this node left. */
const ENGINE_TIMEOUT_MS = 5_000;

/** Starts the part of this node that runs tasks. */
export async function startAgent(
  host: AgentHost,
  { options, engine, upgrader, savedLogs, answers, features, logger, local }: NodeParts,
  databases: DataKeys,
): Promise<RunningAgent> {
  const path = workerPath(options.dataDir);
  const store = await WorkerTaskStore.openOrRebuild(path, databases.keys(), logger);
  const folder = `${dirname(options.socket)}/fleet-tasks-${host.nodeId}`;
  const { ports } = features();
  const { proxy, folders } = ports.beginProxy?.(folder) ?? {};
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
      secret: (id) => agent.worker.secret(id),
      config: (id) => agent.worker.config(id),
    },
    folders,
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
  const networks = overlayNetworks(host, options, engine, logger, () => proxy?.problems);
  networks.sync.onSilence((silent) => proxy?.avoid(silent));
  local.networks = networks.sync;
  local.figures.agent = networks.facts;
  local.support = networks.support;
  let toldHostname: string | undefined;
  const webPorts = new WebPorts(engine);
  const tasks = (): Task[] =>
    agent.worker.tasks().map(({ task, status }) => ({ ...task, Status: status }));
  const aliases = new Aliases({ engine, logger, overlays: networks.sync, tasks });
  const names = new ContainerNames(engine, logger, host.nodeId, () => networks.sync.hides());
  networks.sync.onNames(() => {
    aliases.look();
    names.wake();
  });
  local.renamed = () => names.renamed();
  const executor: DockerExecutor = new DockerExecutor({
    engine,
    logger,
    nodeId: host.nodeId,
    hostname: options.hostname,
    toldHostname: () => toldHostname,
    files,
    names,
    overlays: networks.sync,
    aliases,
    overlaySupport: networks.recentSupport,
    webPortUser: (signal) => webPorts.user(signal),
    levels: levelsOf(FEATURES),
    savedLogs,
    ...ports,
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
  const leaseFiles = new LeaseFiles(options.dataDir, host.nodeId);
  const registered = Promise.withResolvers<void>();
  const transport = new SessionTransport({
    dialer: host.dialer,
    bulk: host.bulk,
    managers: () => host.managers(),
    onUnreached: () => host.onUnreached(),
  });
  const agent: Agent = new Agent({
    transport,
    askAwaited: async () => {
      const limits = { signal: AbortSignal.timeout(ASK_TIMEOUT_MS) };
      return await callLeader(host.dialer, host.managers(), "tasks.awaited", {}, limits) as Awaited;
    },
    executor,
    store,
    storage,
    floating: ports.floating,
    clock: realClock,
    random: realRandom,
    logger: logger.with({ node: host.nodeId }),
    networks: networks.sync,
    proxy,
    attached: async (signal) => {
      const watching = webPorts.watch(() => agent.describeAgain(), signal);
      await Promise.all([
        aliases.run(signal),
        look.run(signal),
        attached.run(signal),
        watching,
        names.run(signal),
      ]);
    },
    dialEngine: () => engine.dial(),
    connections: { inbound: inboundConnections, remembered: networks.remembered },
    answers,
    listVolumes: ports.listVolumes,
    data: ports.data,
    leases: ports.witnessDoor && {
      nodeId: host.nodeId,
      storage: leaseFiles,
      door: ports.witnessDoor(),
      uptimeMs,
      bootId,
    },
    onTime: (steadyMs) => host.onTime(steadyMs),
    onSession: (session) => {
      upgrader.confirm();
      toldHostname = session.hostname;
      host.onSession(session);
      registered.resolve();
    },
    tls: { info: () => host.tlsInfo(), onChange: (listener) => host.onTlsChange(listener) },
  });
  // `fleet up` chooses the addresses that it prints within a second.
  networks.sync.onTakenPorts(() => agent.describeAgain());
  local.tasks = {
    worker: agent.worker,
    waitingTasks: () => agent.waitingTasks(),
    contact: () => agent.contact(),
    applied: (signal) => networks.sync.applied(signal),
    // The managers must learn what the caller learns.
    describe: (signal) => (agent.describeAgain(), executor.describe(signal)),
    fetchImage: (...args) => executor.fetchImage(...args),
  };
  await agent.start();
  local.announceRestart = () => agent.announceRestart();
  local.prepareStop = (stop) => agent.prepareStop(stop);
  local.sessionError = () => agent.sessionError;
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
    registered: registered.promise,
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
      const signal = AbortSignal.timeout(30_000);
      try {
        try {
          await executor.removeAll(signal);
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
      }
    },
  };
}
