import type { Clock } from "../../base/clock.ts";
import type { Group } from "../../base/group.ts";
import { readAnswer } from "../../base/http/answer.ts";
import { newId } from "../../base/ids.ts";
import { openExchange } from "../exchange/open.ts";
import { startDomains } from "../../features/domains/leader/leader_domains.ts";
import type { LeaderDomainsOptions } from "../../features/domains/leader/tools.ts";
import { LeaderImages } from "../../features/images/leader/leader_images.ts";
import type { LeaderImagesOptions } from "../../features/images/leader/leader_images.ts";
import { startRepos } from "../../features/repos/leader/leader_repos.ts";
import type { LeaderReposOptions } from "../../features/repos/leader/tools.ts";
import { startVolumes } from "../../features/volumes/leader/leader_volumes.ts";
import type { LeaderVolumesOptions } from "../../features/volumes/leader/work.ts";
import { startControlLoops } from "./control_loops.ts";
import type { ControlLoopsOptions } from "./control_loops.ts";
import { DispatcherServer } from "./dispatcher_server.ts";
import type { DispatcherOptions } from "./dispatcher_server.ts";
import { RequestRates } from "../../features/schedules/leader/request_rates.ts";
import { LoadScaler } from "../../features/schedules/leader/load_scaler.ts";

export interface ClusterWorkOptions extends ControlLoopsOptions, DispatcherOptions {
  readonly clock: Clock;
  /** Performs control methods for volumes. If absent, the leader does not manage volumes. */
  readonly performVolume?: LeaderVolumesOptions["perform"];
  /** The parts that deploy from Git. If omitted, nothing is deployed from Git. */
  readonly repos?: Pick<LeaderReposOptions, "tools" | "perform">;
  /** The parts that issue certificates. If omitted, domains get no certificates. */
  readonly domains?: Pick<LeaderDomainsOptions, "tools" | "perform">;
  /** The parts of the cluster's image store. If omitted, the cluster stores no images. */
  readonly images?: Pick<
    LeaderImagesOptions,
    "files" | "nodeId" | "openPublic" | "perform" | "credentialsOf"
  >;
}

/**
 * Starts the work that the leader does for the cluster: control loops, the agents' sessions,
 * autoscaling, copies of images and volumes, deployments from Git, and the domains' certificates.
 */
export function startClusterWork(
  group: Group,
  options: ClusterWorkOptions,
): DispatcherServer {
  const dispatcher = new DispatcherServer(options);
  startControlLoops(group, options);
  dispatcher.start(group);
  const { clock, random } = options;
  const open = dispatcher.openExchange.bind(dispatcher);
  const request = async (
    about: { taskId: string; nodeId?: string },
    path: string,
    signal: AbortSignal,
  ) => {
    const whole = { ...about, method: "GET", path, headers: [] };
    const exchange = { open, clock, newId: () => newId(random) };
    return await readAnswer(await openExchange(whole, exchange, signal), signal);
  };
  const ask: LeaderVolumesOptions["ask"] = (nodeId, path, signal) =>
    request({ taskId: "", nodeId }, path, signal);
  const scaler = new LoadScaler({
    ...options,
    requests: new RequestRates({ ...options, ask }),
    ask: (taskId, path, signal) => request({ taskId }, path, signal),
  });
  group.go("load scaler", (signal) => scaler.run(signal));
  if (options.images) {
    dispatcher.images = new LeaderImages({ ...options, ...options.images, ask });
    dispatcher.images.start(group);
  }
  if (options.performVolume) {
    const reports = startVolumes(group, { ...options, ask, perform: options.performVolume });
    dispatcher.onVolumes = (nodeId, fingerprint) => reports.told(nodeId, fingerprint, group.signal);
  }
  if (options.domains) startDomains(group, { ...options, ...options.domains });
  if (options.repos) startRepos(group, { ...options, ...options.repos });
  return dispatcher;
}
