import { dirname, resolve } from "node:path";
import { readSettingSync } from "../adapters/host/limited_file.ts";
import type { AgentOptions } from "../model/cluster/agent_options.ts";
import type { CliEnvironment } from "@/cli/environment.ts";
import { messageOf } from "../base/errors.ts";
import { completeBoot, needsRestartForUnit, prepareEnd, prepareRequests } from "./agent_process.ts";
import { fileReader } from "./file_reader.ts";
import { holdOwnProgram } from "./own_command.ts";
import { beginTrial, convertOldFiles } from "./upgrades.ts";
import { settingsLogLevel } from "./settings_file.ts";
import { watchDisks } from "../adapters/health/disk_watch.ts";
import { ensurePrivateDirectory, lockDirectory } from "../adapters/host/data_directory.ts";
import { guardRejections } from "../adapters/host/last_guard.ts";
import { type ProcessLogger, processLogger } from "../adapters/host/logger.ts";
import { realClock } from "../adapters/host/real_clock.ts";
import { datagramSender, ServiceManager } from "../adapters/host/service_manager.ts";
import { releaseSpareMemory } from "../adapters/host/spare_memory.ts";
import { type AgentParts, openAgentParts } from "./agent_parts.ts";
import { type ApiListeners, listenForApi } from "./api_listeners.ts";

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
  await convertOldFiles(options.dataDir, logger);

  const stopped = Promise.withResolvers<number>();
  const parts = await openAgentParts(options, env, logger, stopped.resolve);
  const listeners = await listenForApi(parts);
  logger.log("info", "fleet agent is up", {
    socket: options.socket,
    engine: parts.engine.socket,
    ...(listeners.tcp ? { tcp: listeners.tcp.address } : {}),
    version: env.build.version,
  });
  handleSignals(parts, listeners, { logger, serviceManager }, () => stopped.resolve(0));
  const endWatches = await startParts(parts, () => stopped.resolve(1));
  await serviceManager.ready(`API on ${options.socket}`);

  const code = await stopped.promise;
  endWatches();
  await serviceManager.stopping();
  logger.log("info", "stopping; containers keep running");
  const hard = setTimeout(() => Deno.exit(code), STOP_TIMEOUT_MS);
  await stopParts(parts, listeners);
  lock.release();
  clearTimeout(hard);
  return code;
}

function handleSignals(
  { options, local, node }: AgentParts,
  { tcp }: ApiListeners,
  { logger, serviceManager }: { logger: ProcessLogger; serviceManager: ServiceManager },
  end: () => void,
): void {
  let ending: Promise<void> | undefined;
  const onSignal = () => {
    ending ??= prepareEnd(local, serviceManager, logger).finally(end);
  };
  for (const signal of ["SIGTERM", "SIGINT"] as const) Deno.addSignalListener(signal, onSignal);
  const reloads = () => {
    node.reloadCredentials();
    tcp?.reload();
  };
  Deno.addSignalListener("SIGHUP", () => void reload(options, reloads, logger, serviceManager));
}

/**
 * Starts the features, the node and the watches in the background. Returns a function that ends
 * the watches.
 * @param fail ends the process if its version fails the trial after an upgrade
 */
async function startParts(parts: AgentParts, fail: () => void): Promise<() => void> {
  const { options, features, node, clusterUi, day, engine, upgrader, logger } = parts;
  await features.start();
  await node.start();
  await clusterUi.sync();
  day.start();
  const endDiskWatch = watchDisks(engine, options.dataDir, logger.faults);
  const stopReleasing = releaseSpareMemory(realClock);
  const endTrial = beginTrial(upgrader, node, logger, fail);
  return () => {
    day.close();
    endDiskWatch();
    stopReleasing();
    endTrial();
  };
}

async function stopParts(parts: AgentParts, { server, tcp }: ApiListeners): Promise<void> {
  const { features, ui, clusterUi, metrics, node, engine } = parts;
  await features.close();
  await ui?.close();
  await clusterUi.close();
  await metrics?.close();
  await node.stop();
  server.close();
  await fileReader.release();
  tcp?.close();
  engine.close();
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
    return readSettingSync(path);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return "";
    throw error;
  }
}
