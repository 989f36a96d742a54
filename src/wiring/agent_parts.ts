/** Makes the parts of the agent's process, and connects them. `agent.ts` starts and stops them. */
import type { AgentOptions } from "../model/cluster/agent_options.ts";
import type { CliEnvironment } from "@/cli/environment.ts";
import { messageOf } from "../base/errors.ts";
import { Figures, metricsOf } from "./figures.ts";
import { apiByUser, startUi } from "./front_ends.ts";
import { createNode } from "./node.ts";
import { ANNOUNCE_TIMEOUT_MS, databasesIn, type Local } from "./node_parts.ts";
import { tracerOf } from "./tracing.ts";
import { agentUpgrader, membershipOf } from "./upgrades.ts";
import { kernelCalls } from "./node_answers.ts";
import { Engine, socketPath } from "../adapters/docker/engine.ts";
import { SavedLogs } from "../adapters/docker/saved_logs.ts";
import { DayRecorder } from "../adapters/health/day_recorder.ts";
import { realClock } from "../adapters/host/real_clock.ts";
import type { Membership } from "../adapters/upgrade/swap.ts";
import { type OpenFeatures, openFeatures } from "./open_features.ts";
import { answering } from "../roles/exchange/node_calls.ts";
import type { OwnAnswers } from "../roles/exchange/node.ts";
import { assert } from "../base/assert.ts";
import { ClusterUi } from "./cluster_ui.ts";
import type { FeatureParts } from "../api/routes/parts.ts";
import { measured } from "../adapters/host/progress.ts";
import type { Logger } from "../base/log.ts";

export type AgentParts = Awaited<ReturnType<typeof openAgentParts>>;

/** @param end ends the process with an exit code, after an upgrade or a fatal error */
export async function openAgentParts(
  options: AgentOptions,
  env: CliEnvironment,
  logger: Logger,
  end: (code: number) => void,
) {
  const { build } = env;
  const engine = new Engine(socketPath(options.dockerHost));
  const figures = new Figures(
    await metricsOf(options, databasesIn(options.dataDir), build, logger),
  );
  figures.measureEngine(engine);
  const local: Local = { figures, tracer: await tracerOf(build) };
  const membership = (): Promise<Membership | undefined> => membershipOf(node);
  const upgrader = agentUpgrader(options, build, logger, membership, () => {
    endAfterAnnouncing(local, () => end(0));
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
    end(1);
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
    backend: node,
    logger,
    clock: realClock,
    open: async () => (await import("./ui.ts")).openUi({ backend: node, api, logins }, true),
    view: () => node.running?.manager?.store,
    ownUrl: ui?.url,
  });
  const calls = answering([ownCalls, clusterUi.calls, ...features.nodeCalls], {
    measure: measured,
  });
  const metrics = figures.serve(node);
  return { ...parts, local, day, node, features, api, ui, clusterUi, metrics };
}

/** Ends the process when the managers know of its restart, or when telling them takes too long. */
function endAfterAnnouncing(local: Local, end: () => void): void {
  setTimeout(end, ANNOUNCE_TIMEOUT_MS);
  void local.announceRestart?.().then(end, end);
  if (!local.announceRestart) end();
}
