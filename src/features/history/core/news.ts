/** Finds what people want to know in the changes of the store. */
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { timeText } from "@/src/model/meta.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import type { TableName } from "@/src/model/objects.ts";
import { replicasOf, type Service } from "@/src/model/services/service.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { isProofClone } from "@/src/model/stacks/clone.ts";
import { copyFate, stoppedCopies } from "@/src/model/data/stopped_copies.ts";
import { DATA_MOVES, INTERRUPTED, type Task } from "@/src/model/tasks/task.ts";
import { poorHealth } from "@/src/model/tasks/task_health.ts";
import { isDown } from "@/src/model/tasks/task_restarts.ts";
import type { Applied, View } from "@/src/model/view.ts";
import { appOf, appsOf } from "../model/apps.ts";
import type { News, NewsFeature } from "../model/happening.ts";

const hooksOf = (view: View): NonNullable<NewsFeature["news"]>[] =>
  (view.features as readonly NewsFeature[]).flatMap(({ news }) => news ?? []);

/** The tables whose changes can be news. */
export function watchedTables(view: View): TableName[] {
  const ofFeatures = new Set(hooksOf(view).flatMap((hooks) => Object.keys(hooks) as TableName[]));
  return ["task", "service", "node", ...ofFeatures];
}

/** The news in one entry of the log. `view` has the entry already. */
export function newsOf(changes: readonly Applied[], view: View, nowMs: number): News[] {
  const ofObjects = changes.flatMap((change) => ofObject(change, view));
  const isOfStack = ({ Kind }: News) => Kind === "deployed" || Kind === "taken-down";
  const ofStacks = new Map(ofObjects.filter(isOfStack).map((news) => [news.Apps[0], news]));
  const authors = new Map(
    changes.flatMap(({ op, table, object }) =>
      op === "create" && table === "audit" ? [[object.ObjectID, object.Actor] as const] : []
    ),
  );
  // With a count of 0, the news only continues an earlier entry.
  const downs = ofObjects.filter(({ Kind, Count }) => Kind === "taken-down" && Count !== 0);
  const takenDown = new Map<string, News>();
  const ofServices = changes.flatMap((change): News[] => {
    // A daily one-off container would displace the deployments. Its failure is news of its task.
    if (change.table !== "service" || change.object.OneOff) return [];
    const { ID, Spec } = change.object;
    const [app, Author] = [appOf(Spec), authors.get(ID)];
    const own = { At: timeText(nowMs), Apps: [app], ...(Author && { Author }) };
    const whole = ofStacks.get(app);
    const down = whole?.Kind === "taken-down" && downs.find(({ Apps }) => Apps[0] === app);
    if (down) takenDown.set(app, { ...down, ...own });
    // A deployment's own entry names its services.
    const what = ofUpdate(change) ?? (whole ? undefined : ofSpec(change, Author));
    return what ? [{ ...own, Service: Spec.Name ?? "", ...what }] : [];
  });
  const all = [...ofObjects.filter(standsAlone), ...ofServices, ...takenDown.values()];
  return withoutProofs(all, view);
}

/** The clone of a proof is no app. */
function withoutProofs(all: News[], view: View): News[] {
  const isApp = (name: string) => !isProofClone(view, name);
  return all.flatMap((news) => {
    if (news.Apps.every(isApp)) return news;
    const Apps = news.Apps.filter(isApp);
    return Apps.length > 0 || news.Kind.startsWith("node-") ? { ...news, Apps } : [];
  });
}

/** Taking a stack down is news only together with the removal of its services. */
const standsAlone = ({ Kind }: News): boolean => Kind !== "taken-down";

/** The news that the objects still show. A leader can end before it has stored them. */
export function newsInState(view: View): News[] {
  const all = watchedTables(view).flatMap((table) =>
    [...view.all(table)].flatMap((object) =>
      ofObject({ op: "create", table, object } as Applied, view)
    )
  );
  return withoutProofs(all.filter(standsAlone), view);
}

function ofObject(change: Applied, view: View): News[] {
  if (change.op === "remove" || change.table === "service" || change.table === "audit") return [];
  if (change.table === "task") return ofTask(change, view);
  if (change.table === "node") return [...ofNode(change, view), ...ofCopies(change, view)];
  return hooksOf(view).flatMap((hooks) => hooks[change.table]?.(change as never, view) ?? []);
}

type What = Pick<News, "Kind" | "From" | "To" | "Reason">;

function ofUpdate({ op, object, previous }: Applied<"service">): What | undefined {
  const { State, Message: Reason = "" } = object.UpdateStatus ?? {};
  if (op !== "update" || State === previous?.UpdateStatus?.State) return undefined;
  if (State === "rollback_started") return { Kind: "rolled-back", Reason };
  return State?.endsWith("paused") ? { Kind: "update-paused", Reason } : undefined;
}

const imageOf = ({ Spec }: Service): string => Spec.TaskTemplate?.ContainerSpec?.Image ?? "";

function ofSpec({ op, object, previous }: Applied<"service">, author?: string): What | undefined {
  if (op === "remove") return { Kind: "removed" };
  if (!previous) return { Kind: "created", To: imageOf(object) };
  const [before, now] = [previous.Spec, object.Spec];
  // Each run of a schedule changes the spec.
  if (object.Schedule && author === undefined) return undefined;
  if (imageOf(previous) !== imageOf(object)) {
    return { Kind: "changed", From: imageOf(previous), To: imageOf(object) };
  }
  if (isStopped(before) !== isStopped(now)) return { Kind: isStopped(now) ? "stopped" : "started" };
  const [From, To] = [String(replicasOf(before)), String(replicasOf(now))];
  if (From !== To) return { Kind: "scaled", From, To };
  if (author === undefined || object.SpecVersion?.Index === previous.SpecVersion?.Index) return;
  const isForced = (before.TaskTemplate?.ForceUpdate ?? 0) !== (now.TaskTemplate?.ForceUpdate ?? 0);
  return { Kind: isForced ? "restarted" : "changed" };
}

const isWanted = ({ DesiredState }: Task): boolean =>
  DesiredState === "running" || DesiredState === "ready" || DesiredState === "complete";

function ofTask({ object, previous }: Applied<"task">, view: View): News[] {
  const [now, before] = [object.Status, previous?.Status];
  const hasFailed = now.State === "failed" || now.State === "rejected";
  const health = poorHealth(now);
  if (!hasFailed && !health && !now.Restarts) return [];
  if (!object.ServiceID || (previous && !isWanted(previous))) return [];
  // The record of a revived task's earlier failure, which has its entry already.
  if (before?.State === "pending") return [];
  const news = (Kind: News["Kind"], Reason = now.Err, At = now.Timestamp): News => ({
    At: At ?? object.UpdatedAt,
    Kind,
    Apps: [appOf(object.ServiceAnnotations)],
    Service: object.ServiceAnnotations?.Name ?? "",
    ...(object.NodeID && { Node: nameOfNode(view, object.NodeID) }),
    ...(Reason && { Reason }),
  });
  const wasDown = before !== undefined && isDown(before);
  const all: News[] = [];
  if (now.Restarts && now.Restarts.At !== before?.Restarts?.At) {
    // A node without a manager reports several crashes at once. It counts one at the next start.
    const { Count, Err = "", At } = now.Restarts;
    const more = Count - (before?.Restarts?.Count ?? 0) + Number(isDown(now)) - Number(wasDown);
    if (more > 0 || !hasFailed) {
      all.push({ ...news("crashed", Err, At), ...(more > 1 && { Count: more }) });
    }
  } else if (isDown(now) && !wasDown) all.push(news("interrupted"));
  if (health === "unhealthy" && (!before || poorHealth(before) !== health)) {
    all.push(news("unhealthy", now.Err, object.UpdatedAt));
  }
  // The end of a task that was down has its entry already.
  if (!hasFailed || now.State === before?.State || wasDown || now.Err === DATA_MOVES) return all;
  if (now.Message === INTERRUPTED) return [...all, news("interrupted")];
  const hasRun = now.State === "failed" &&
    (now.Message !== "starting" || !!before?.ContainerStatus?.PID);
  return [...all, news(hasRun ? "crashed" : "unstarted")];
}

function ofNode({ object, previous }: Applied<"node">, view: View): News[] {
  if (!previous) return [];
  const Node = nodeName(object);
  const news = (Kind: News["Kind"]): News[] => {
    const tasks = [...view.tasksOfNode(object.ID)].filter(isWanted);
    const Apps = appsOf(tasks.map(({ ServiceAnnotations }) => ServiceAnnotations));
    return [{ At: object.UpdatedAt, Kind, Apps, Node }];
  };
  const [now, before] = [object.Status.State, previous.Status.State];
  if (now === "down" && before !== "down") {
    return news(object.Away || object.Spec.Availability === "drain" ? "node-away" : "node-lost");
  }
  if (now === "ready" && before !== "ready") return news("node-back");
  const isDrained = object.Spec.Availability === "drain" && previous.Spec.Availability !== "drain";
  return isDrained ? news("node-drained") : [];
}

/** An entry with `Data` is about a copy of the service. */
function ofCopies({ object, previous }: Applied<"node">, view: View): News[] {
  const known = previous?.Description?.Volumes?.StoppedCopies ?? [];
  return stoppedCopies(view, object)
    .filter(({ copy }) =>
      !known.some((old) => old.ServiceID === copy.ServiceID && old.At === copy.At)
    )
    .map(({ copy, service: { Spec } }) => ({
      At: copy.At,
      Kind: "unstarted",
      Apps: [appOf(Spec)],
      Service: Spec.Name ?? "",
      Node: nodeName(object),
      Data: copy.Data,
      Reason: copyFate(copy),
    }));
}
