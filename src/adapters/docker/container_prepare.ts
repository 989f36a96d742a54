/** Creates a task's container, or makes an existing one ready to start. */
import { StartError, TemporaryError } from "../../core/task/controller.ts";
import { startsFirst } from "../../core/task/start_order.ts";
import { settingsOf } from "../../model/containers/container_settings.ts";
import type { Mount } from "../../model/containers/container_spec.ts";
import { composeImages } from "../../model/containers/container_name.ts";
import { type Task, taskName } from "../../model/tasks/task.ts";
import { anonymousVolumes } from "./anonymous_volumes.ts";
import { checkComposeWriters } from "./compose_check.ts";
import { connect, connectMissing, joinsNetwork, reconnect } from "./connections.ts";
import { containerRequest } from "./container_request.ts";
import {
  type EngineApi,
  engineCall,
  engineFind,
  engineJson,
  takesAllNetworks,
  tolerateGone,
} from "./engine.ts";
import { EngineError } from "./engine_error.ts";
import { checkFirstPorts } from "./host_ports.ts";
import type { Inspection } from "./inspection.ts";
import { withOwners } from "./joined_containers.ts";
import { inPlace } from "./relabel.ts";
import type { TaskContainer } from "./task_container.ts";
import { checkOwnPaths, checkVolumes, type WantedMount } from "./volume_check.ts";
import { hasOtherFiles } from "./original_mounts.ts";
import { removeContainer } from "./container_stop.ts";
import { originalsOn } from "../../model/project_files/originals.ts";
import { labelEntries, RELABEL_LABEL } from "../../model/containers/bind_settings.ts";
import { LABEL } from "./labels.ts";

/** Pulls the image, checks the task's data, and creates the container on all of its networks. */
export async function createContainer(
  container: TaskContainer,
  signal: AbortSignal,
  report?: (sentence: string) => void,
): Promise<void> {
  const { task, parts } = container;
  const { images, engine, creating, logLimit } = parts;
  if (task.Status.RevivedAt) await container.talk(() => freeName(engine, task, signal));
  const spec = task.Spec.ContainerSpec;
  const settings = settingsOf(spec);
  const wanted = spec?.Image ?? "";
  const image = await container.talk(() =>
    images.ensure(wanted, spec?.PullOptions?.RegistryAuth, signal, report, settings)
  );
  await images.maybeMoveTag(task, image, signal);
  await container.talk(async () => await parts.nodeNetworks?.ensure(task, signal));
  const networks = await parts.networks(task, signal);
  await container.talk(() => checkFirstPorts(engine, task, signal));
  const node = parts.node();
  await checkOwnPaths(task);
  const files = await parts.prepareFiles(task, node);
  const several = await container.talk(() => takesAllNetworks(engine));
  const plain = containerRequest(task, node, files, networks, several);
  const own = await container.talk(async () => await logLimit?.add(plain, image) ?? plain);
  const body = await container.talk(() => withOwners(engine, task, own, signal));
  const name = encodeURIComponent(taskName(task));
  const { Mounts = [] } = body["HostConfig"] as { Mounts?: readonly WantedMount[] };
  await container.talk(() => checkComposeWriters(engine, task, node.hostname, signal));
  await container.talk(() => checkVolumes(engine, task, Mounts, node.hostname, signal));
  await container.talk(() =>
    creating.run(async () => {
      if (anonymousVolumes(task).length > 0) await inPlace(engine);
      signal.throwIfAborted();
      try {
        const platform = settings.platform ? `&platform=${settings.platform}` : "";
        const path = `/containers/create?name=${name}${platform}`;
        const Image = await images.familiarName(wanted, image, signal, composeImages(task));
        const request = { body: { ...await withBindTexts(body, task, !several), Image } };
        const { Id } = await engineJson<{ Id: string }>(engine, "POST", path, request);
        if (!await images.areSame(Image, image)) {
          await engineCall(engine, "DELETE", `/containers/${Id}?v=true`);
          throw new TemporaryError(`the tag ${Image} moved while the container was created`);
        }
        container.own(Id);
        container.isFresh = true;
      } catch (error) {
        if (!(error instanceof EngineError && error.status === 409)) throw error;
        // The name is in use. Either this task's container was created before a crash, or an
        // unrelated container has the same name.
        const found = await container.inspect(signal);
        if (!found) throw error;
        return await connectMissing(engine, task, found, networks.endpoints);
      }
      if (!several) await connect(engine, container.id!, networks.endpoints.slice(1));
    }, { isUrgent: startsFirst(task) })
  );
}

/** Completes a container that an earlier agent has created. */
export async function finishCreating(
  container: TaskContainer,
  found: Inspection,
  signal: AbortSignal,
): Promise<void> {
  const { task, parts } = container;
  if (found.State.Status !== "created") return;
  const { endpoints } = await parts.networks(task, signal);
  await container.talk(() => connectMissing(parts.engine, task, found, endpoints));
}

/** Gives a kept container the networks, the files and the checks of a new one, or replaces it. */
export async function prepareAgain(
  container: TaskContainer,
  found: Inspection,
  signal: AbortSignal,
): Promise<void> {
  const { task, parts } = container;
  const { engine, nodeNetworks } = parts;
  const node = parts.node();
  await container.talk(async () => await nodeNetworks?.ensure(task, signal));
  const networks = await parts.networks(task, signal);
  const files = await parts.prepareFiles(task, node, found);
  if (hasOtherFiles(task, found, files)) {
    await removeContainer(container, signal);
    container.own(undefined);
    return await createContainer(container, signal);
  }
  const body = containerRequest(task, node, files, networks);
  const { Mounts } = body["HostConfig"] as { Mounts: readonly Mount[] };
  await container.talk(() => checkComposeWriters(engine, task, node.hostname, signal));
  await container.talk(() =>
    checkVolumes(engine, task, Mounts as readonly WantedMount[], node.hostname, signal)
  );
  const originals = originalsOn(task.NodeID, task)
    .filter(({ Source }) => found.Mounts?.some((one) => one.Source === Source))
    .map(({ Source }): Mount => ({ Type: "bind", Source }));
  for (const mount of [...Mounts, ...originals]) await checkBindSource(mount);
  if (joinsNetwork(task)) return;
  await container.talk(() => reconnect(engine, found, networks.endpoints, signal));
}

type Json = Record<string, unknown>;

/**
 * Moves bind mounts from a request's `Mounts` to its `Binds`. Only these take an SELinux option,
 * and only these create a missing folder on an old engine.
 * @throws StartError for a missing path that must not be created
 */
async function withBindTexts(body: Json, task: Task, isOldEngine: boolean): Promise<Json> {
  const host = body["HostConfig"] as { Mounts?: Mount[]; Binds?: string[] };
  const relabel = labelEntries(task.Spec.ContainerSpec?.Labels, RELABEL_LABEL);
  const moved = (host.Mounts ?? []).filter(({ Type, Source, Target = "", BindOptions }) =>
    Type === "bind" && !`${Source}${Target}`.includes(":") && !BindOptions?.NonRecursive &&
    (relabel?.has(Target) || (isOldEngine && BindOptions?.CreateMountpoint))
  );
  if (moved.length === 0) return body;
  const Binds = [...host.Binds ?? []];
  for (const mount of moved) {
    await checkBindSource(mount);
    const { Source = "", Target = "", ReadOnly, BindOptions } = mount;
    const options = [ReadOnly ? "ro" : "rw", relabel?.get(Target), BindOptions?.Propagation];
    Binds.push(`${Source}:${Target}:${options.filter(Boolean).join(",")}`);
  }
  const Mounts = host.Mounts!.filter((mount) => !moved.includes(mount));
  return { ...body, HostConfig: { ...host, Mounts, Binds } };
}

/**
 * The engine makes this check only for `Mounts`, and only when it creates a container.
 * @throws StartError for a missing path that must not be created
 */
async function checkBindSource({ Type, Source = "", BindOptions }: Mount): Promise<void> {
  if (Type !== "bind" || BindOptions?.CreateMountpoint) return;
  if (await Deno.stat(Source).catch(() => undefined)) return;
  throw new StartError(`bind source path does not exist: ${Source}`, { Path: Source });
}

/**
 * A revived task needs its name again, although its own container is gone. Another program's
 * replacement can have the name, or a container whose id was never reported. One that has run is
 * only renamed, because it may hold files that a person wants.
 */
export async function freeName(engine: EngineApi, task: Task, signal: AbortSignal): Promise<void> {
  const name = taskName(task);
  const path = `/containers/${encodeURIComponent(name)}/json`;
  const found = await engineFind<Inspection>(engine, path, signal);
  if (found?.Config.Labels?.[LABEL.taskId] !== task.ID) return;
  const aside = encodeURIComponent(`${name}-${found.Id.slice(0, 12)}`);
  await tolerateGone(
    found.State.Status === "created"
      ? engineCall(engine, "DELETE", `/containers/${found.Id}`, { signal })
      : engineCall(engine, "POST", `/containers/${found.Id}/rename?name=${aside}`, { signal }),
  );
}
