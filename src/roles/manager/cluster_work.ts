import type { StoredFeature } from "../../model/objects.ts";
import type { Group } from "../../base/group.ts";
import { type HttpAnswer, readAnswer } from "../../base/http/answer.ts";
import { newId } from "../../base/ids.ts";
import { openExchange } from "../exchange/open.ts";
import { type ControlLoopsOptions, startControlLoops } from "./control_loops.ts";
import {
  type DispatcherOptions,
  DispatcherServer,
  type HeartbeatListener,
} from "./dispatcher_server.ts";
import type { ControlArgs, ControlMethod, ControlResult } from "../../core/control/methods.ts";
import { JobWatch } from "./job_watch.ts";
import { migrateWhenAgreed } from "./migrate_store.ts";

type ClusterWorkOptions = ControlLoopsOptions & DispatcherOptions;
type Ask = (id: string, path: string, signal: AbortSignal) => Promise<HttpAnswer>;

/** What the leader gives to the loops of features. */
export interface Leader extends
  Pick<
    ClusterWorkOptions,
    "store" | "writer" | "clock" | "random" | "logger" | "machineAnswers" | "followsOutage"
  > {
  readonly nodeId: string;
  /** Ends when this manager no longer leads. */
  readonly group: Group;
  /** Sends a node call to the node with this id. */
  readonly ask: Ask;
  /** Asks the engine about the container of the task with this id. */
  readonly askTask: Ask;
  readonly jobWatch: JobWatch;
  perform<M extends ControlMethod>(method: M, args: ControlArgs<M>): Promise<ControlResult<M>>;
  /** Calls `listener` until `signal` aborts. */
  onHeartbeat(listener: HeartbeatListener, signal: AbortSignal): void;
}

/** A feature that keeps a part of an app ready for its standby, beside the copy of its data. */
export interface StandbyPartFeature extends StoredFeature {
  /** Brings that part up to date. A new copy counts only afterwards. */
  refreshStandbyPart?(leader: Leader, apps: readonly string[]): Promise<void>;
}

/** Starts the leader's control loops and the agents' sessions, and then the loops of features. */
export function startClusterWork(
  group: Group,
  options: ClusterWorkOptions,
  features?: Pick<Leader, "nodeId" | "perform"> & { lead(leader: Leader): void },
): DispatcherServer {
  const dispatcher = new DispatcherServer(options);
  group.go("migration", (signal) => migrateWhenAgreed(options, signal));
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
  features?.lead({
    ...options,
    group,
    nodeId: features.nodeId,
    perform: features.perform,
    jobWatch: new JobWatch(options),
    ask: (nodeId, path, signal) => request({ taskId: "", nodeId }, path, signal),
    askTask: (taskId, path, signal) => request({ taskId }, path, signal),
    onHeartbeat: (listener, signal) => dispatcher.onHeartbeat(listener, signal),
  });
  return dispatcher;
}
