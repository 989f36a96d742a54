import { dirname, resolve } from "node:path";
import { containerLabels } from "../adapters/docker/labels.ts";
import { withClusterContainers } from "../api/routes/containers/cluster_containers.ts";
import type { Duplex } from "../base/duplex.ts";
import type { AgentOptions } from "../model/cluster/agent_options.ts";
import type { CliEnvironment } from "@/cli/environment.ts";
import { messageOf } from "../base/errors.ts";
import { completeBoot, needsRestartForUnit, prepareEnd, prepareRequests } from "./agent_process.ts";
import { Figures, metricsOf } from "./figures.ts";
import { apiByUser, startUi } from "./front_ends.ts";
import { fileReader } from "./file_reader.ts";
import { createNode } from "./node.ts";
import { ANNOUNCE_TIMEOUT_MS, databasesIn, type Local } from "./node_parts.ts";
import { tracerOf } from "./tracing.ts";
import { holdOwnProgram } from "./own_command.ts";
import { agentUpgrader, beginTrial, levelsNeeded } from "./upgrades.ts";
import { kernelCalls } from "./node_answers.ts";
import { settingsLogLevel } from "./settings_file.ts";
import { serveTls } from "../adapters/api_tls/server.ts";
import { Engine, socketPath } from "../adapters/docker/engine.ts";
import { watchDisks } from "../adapters/health/disk_watch.ts";
import { SavedLogs } from "../adapters/docker/saved_logs.ts";
import { DayRecorder } from "../adapters/health/day_recorder.ts";
import { ensurePrivateDirectory, lockDirectory } from "../adapters/host/data_directory.ts";
import { guardRejections } from "../adapters/host/last_guard.ts";
import { type ProcessLogger, processLogger } from "../adapters/host/logger.ts";
import { realClock } from "../adapters/host/real_clock.ts";
import { datagramSender, ServiceManager } from "../adapters/host/service_manager.ts";
import { releaseSpareMemory } from "../adapters/host/spare_memory.ts";
import { serveUnixSocket } from "../adapters/host/unix_server.ts";
import type { EngineFetch } from "../api/engine_fetch.ts";
import { findRemoteTask } from "../api/routes/containers/remote_containers.ts";
import { remoteExchange } from "../api/routes/containers/remote_exchange.ts";
import { admit, hasTokens } from "../api/access/admit.ts";
import { whileStanding } from "../api/access/standing.ts";
import { type FrontOptions, serveConnection } from "../api/front/front.ts";
import type { Needs } from "../adapters/upgrade/going_back.ts";
import { type OpenFeatures, openFeatures } from "./open_features.ts";
import { answering } from "../roles/exchange/node_calls.ts";
import type { OwnAnswers } from "../roles/exchange/node.ts";
import { fleetRoutes } from "../api/routes/fleet_routes.ts";
import { FEATURES } from "./features.ts";
import { assert } from "../base/assert.ts";
import { ClusterUi } from "./cluster_ui.ts";
import type { FeatureParts } from "../api/routes/parts.ts";
import { measured } from "../adapters/host/progress.ts";

/**
 * The time limit for shutting down. After this time, the process exits even if some components are
 * still stopping, so that the service manager does not have to kill it.
 */
const STOP_TIMEOUT_MS = 4_500;

/**
 * Runs this machine's agent until SIGTERM, SIGINT, an upgrade or a fatal error ends it. Resolves to
 * the exit code.
 */
export async function runAgent(given: AgentOptions, env: CliEnvironment): Promise<number> {
  // The agent's helper processes work in another folder.
  const options = { ...given, dataDir: resolve(given.dataDir) };
  const { build } = env;
  const logger = processLogger(options.logLevel, options.logFormat);
  guardRejections(logger);
  const serviceManager = new ServiceManager({
    variable: (name) => Deno.env.get(name),
    send: datagramSender(dirname(options.socket)),
    clock: realClock,
    logger,
  });
  if (await needsRestartForUnit(logger)) {
    // Without this, systemd would count the start as failed.
    await serviceManager.ready("starting again with an updated unit");
    return 0;
  }
  await completeBoot(logger);
  prepareRequests(logger);
  ensurePrivateDirectory(options.dataDir, options);
  const lock = lockDirectory(options.dataDir);
  holdOwnProgram(options.dataDir);
  const engine = new Engine(socketPath(options.dockerHost));
  const stopped = Promise.withResolvers<number>();
  const figures = new Figures(
    await metricsOf(options, databasesIn(options.dataDir), build, logger),
  );
  figures.measureEngine(engine);
  const local: Local = { figures, tracer: await tracerOf(build) };
  const needs = (): Promise<Needs> => levelsNeeded(node, local);
  const upgrader = agentUpgrader(options, build, { engine, logger }, needs, () => {
    const end = () => stopped.resolve(0);
    setTimeout(end, ANNOUNCE_TIMEOUT_MS);
    void local.announceRestart?.().then(end, end);
    if (!local.announceRestart) end();
  });
  const savedLogs = new SavedLogs(`${options.dataDir}/logs`, engine, logger);
  const parts = { options, build, engine, upgrader, savedLogs, logger };
  const day = new DayRecorder(engine, {
    folder: options.dataDir,
    address: () => node.localState().nodeAddr,
  });
  const answers: OwnAnswers = { answer: (path, signal) => calls.answer(path, signal) };
  const node = createNode({ ...parts, answers, local, features: () => features }, (error) => {
    logger.log("error", messageOf(error));
    stopped.resolve(1);
  });
  const features: OpenFeatures = openFeatures({
    ...parts,
    env,
    node,
    api: (user) => api(user),
    tasks: () => local.tasks,
  });
  const { logins, routeParts } = features.ports;
  assert(logins && routeParts, "the feature accounts is missing");
  const api = apiByUser(node, engine, {
    ...routeParts as FeatureParts,
    uiLinks: () => clusterUi.links ?? ui?.links,
    networks: () => local.networks?.state(),
    meter: figures.meter,
    tracer: local.tracer,
  });
  const ownCalls = kernelCalls({
    ...parts,
    day,
    waitingTasks: () => [...local.tasks?.waitingTasks().values() ?? []],
    localState: () => node.localState(),
    changeAddress: (change) => node.changeAddress(change),
    overlaySupport: () => local.support,
    tunnel: () => node.tunnelState(),
    sharedWith: (nodeId) => local.networks?.sharedWith(nodeId) ?? [],
    sessionError: () => local.sessionError?.(),
    imageSupport: features.ports.imageSupport,
    networks: () => local.networks?.state(),
    uiLinks: () => clusterUi.links ?? ui?.links,
  });
  const ui = await startUi(options, node, api, logins);
  const clusterUi: ClusterUi = new ClusterUi({
    ...{ backend: node, logger, clock: realClock },
    open: async () => (await import("./ui.ts")).openUi({ backend: node, api, logins }, true),
    view: () => node.running?.manager?.store,
    ownUrl: ui?.url,
  });
  const calls = answering([ownCalls, clusterUi.calls, ...features.nodeCalls], {
    measure: measured,
  });
  const metrics = figures.serve(node);
  const dialEngine = () => engine.dial();
  const askEngine: EngineFetch = (target, init) => engine.raw(target, init);
  const isRemote = async (container: string) =>
    await findRemoteTask(node, askEngine, container) !== undefined;
  const serve = (connection: Duplex, user: string, more: Partial<FrontOptions> = {}) =>
    serveConnection(connection, {
      app: api(user),
      ...more,
      dialEngine,
      dialRegistry: features.ports.dialRegistry,
      logger,
      isRemote,
      renamed: () => local.renamed?.() ?? [],
      openRemote: (head) => remoteExchange(node, askEngine, head),
      clock: realClock,
    });
  local.serveTask = (connection, { service, view }) => {
    const user = `service ${service}`;
    const app = withClusterContainers(api(user), node, containerLabels);
    return serve(connection, user, view === "cluster" ? { app } : {});
  };
  const server = await serveUnixSocket(
    options.socket,
    (connection, user) => serve(connection, user),
  );
  const tcp = options.tcp && serveTls({
    address: options.tcp.address,
    files: options.tcp,
    clock: realClock,
    logger,
    takesTokens: () => hasTokens(node),
  }, async (connection, client) => {
    let stop = () => {};
    const admitted = (isStanding: () => Promise<boolean>) => {
      stop();
      stop = whileStanding(realClock, isStanding, () => connection.close());
    };
    await serve(connection, `certificate ${client.name ?? ""}`, {
      admit: (head) =>
        admit({ routes: fleetRoutes(FEATURES), backend: node, api, ...client, admitted }, head),
    }).finally(() => stop());
  });
  logger.log("info", "fleet agent is up", {
    socket: options.socket,
    engine: engine.socket,
    ...(tcp ? { tcp: tcp.address } : {}),
    version: build.version,
  });
  let ending: Promise<void> | undefined;
  const onSignal = () => {
    ending ??= prepareEnd(local, serviceManager, logger).finally(() => stopped.resolve(0));
  };
  for (const signal of ["SIGTERM", "SIGINT"] as const) Deno.addSignalListener(signal, onSignal);
  const reloads = () => {
    node.reloadCredentials();
    tcp?.reload();
  };
  Deno.addSignalListener("SIGHUP", () => void reload(options, reloads, logger, serviceManager));
  await features.start();
  await node.start();
  await clusterUi.sync();
  day.start();
  const endDiskWatch = watchDisks(engine, options.dataDir, logger.faults);
  const stopReleasing = releaseSpareMemory(realClock);
  const endTrial = beginTrial(upgrader, node, logger, () => stopped.resolve(1));
  await serviceManager.ready(`API on ${options.socket}`);
  const code = await stopped.promise;
  day.close();
  endDiskWatch();
  stopReleasing();
  endTrial();
  await serviceManager.stopping();
  logger.log("info", "stopping; containers keep running");
  const hard = setTimeout(() => Deno.exit(code), STOP_TIMEOUT_MS);
  await features.close();
  await ui?.close();
  await clusterUi.close();
  await metrics?.close();
  await node.stop();
  server.close();
  await fileReader.release();
  tcp?.close();
  engine.close();
  lock.release();
  clearTimeout(hard);
  return code;
}

/**
 * Handles SIGHUP: reloads the log level from the settings file, and reloads all certificates from
 * disk.
 */
async function reload(
  { settingsFile, logLevel }: AgentOptions,
  certificates: () => void,
  logger: ProcessLogger,
  serviceManager: ServiceManager,
): Promise<void> {
  await serviceManager.reloading();
  try {
    const level = settingsLogLevel(readIfThere(settingsFile), settingsFile) ?? logLevel;
    logger.setLevel(level);
    certificates();
    logger.faults?.end("settings-unread");
    logger.log("info", "settings reloaded", { logLevel: level });
  } catch (error) {
    logger.faults?.note("settings-unread");
    logger.log("error", `not reloaded: ${messageOf(error)}`);
  }
  await serviceManager.ready("reloaded");
}

function readIfThere(path: string): string {
  try {
    return Deno.readTextFileSync(path);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return "";
    throw error;
  }
}
