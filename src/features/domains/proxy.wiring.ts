import type { Engine } from "@/src/adapters/docker/engine.ts";
import type { TaskFolders } from "@/src/adapters/docker/task_files.ts";
import { type NodeCalls, serveCalls } from "@/src/roles/exchange/node_calls.ts";
import { Haproxy } from "./adapters/haproxy.ts";
import { readTaskPorts } from "./adapters/task_ports.ts";
import { PROXY_FOLDER, readsProxyFolder } from "@/src/model/domains/proxy_folder.ts";
import { PROXY_CALLS } from "./model/proxy_calls.ts";
import { WebProxy } from "./web_proxy.node.ts";
import { Receiver } from "./receiver.node.ts";
import { NodeCertificates } from "./adapters/node_certificates.ts";
import { ReceiverContainers } from "./adapters/receiver_containers.ts";
import { abortable } from "@/src/base/abortable.ts";
import type { Host, NodeProxy, ProxyPlace } from "@/src/features/node_part.ts";
import { realClock } from "@/src/adapters/host/real_clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import { portUsers } from "@/src/adapters/host/port_users.ts";
import { WEB_PORTS } from "@/src/model/domains/web_ports.ts";
import { textOrEmpty } from "@/src/adapters/host/maybe_file.ts";
import { ipv6Subnets } from "@/src/adapters/network/ipv6_subnets.ts";

/** How long an answer about a task's ports waits for the rules and the receiver. The call has 5 s. */
const RULES_MS = 3_000;

const PREPARE_TIMEOUT_MS = 30_000;

/**
 * Folder for a proxy task's files. The name is short, because the path of a Unix socket is limited
 * to 107 bytes.
 */
const FOLDER = "w";

/**
 * Creates the adapter that configures the proxy's containers. `taskFolder` contains one subfolder
 * per task, named after the task's ID.
 */
function proxyHost(engine: Engine, taskFolder: string): Haproxy {
  return new Haproxy({
    engine,
    folderOf: (taskId) => `${taskFolder}/${taskId}/${FOLDER}`,
    hasIPv6: () => textOrEmpty("/proc/net/if_inet6") !== "",
  });
}

/** The proxy on this node. It is made anew each time that the node begins to run tasks. */
export class OwnProxy {
  readonly #host: Host;
  #proxy: WebProxy | undefined;
  #receiver: Receiver | undefined;

  constructor(host: Host) {
    this.#host = host;
  }

  begin(place: ProxyPlace): NodeProxy {
    const { engine, logger, tasks, options: { dataDir } } = this.#host;
    const { nodeId, taskFolder, dataKeys } = place;
    const certificates = new NodeCertificates({ nodeId, dataDir, dataKeys, logger });
    const containers = new ReceiverContainers({
      engine,
      nodeId,
      // A name with a dot is no task's.
      folder: `${taskFolder}/.receivers`,
      ensureInMemory: place.ensureInMemory,
      fetchImage: (...args) => tasks()!.fetchImage(...args),
    });
    const receiver = this.#receiver = new Receiver({
      host: containers,
      onStatus: place.describeAgain,
      clock: realClock,
      logger,
    });
    const proxy = this.#proxy = new WebProxy({
      nodeId,
      keysFor: (nodes) => certificates.keysFor(nodes),
      onReceiver: (state) => receiver.set(state),
      host: proxyHost(engine, taskFolder),
      tasks: () => tasks()?.worker.localTasks() ?? [],
      portUsers: () => portUsers(WEB_PORTS.map((port) => ({ protocol: "tcp", port }))),
      ownSubnets: ipv6Subnets,
      clock: realClock,
      logger,
    });
    const folders: TaskFolders = {
      isFor: (task) => readsProxyFolder(task.Spec.ContainerSpec),
      prepare: async (task, inside) => {
        await proxy.prepare(task, AbortSignal.timeout(PREPARE_TIMEOUT_MS));
        return { source: `${inside}/${FOLDER}`, target: PROXY_FOLDER, isWritable: true };
      },
    };
    return {
      proxy: {
        apply: (assignments) => proxy.apply(assignments),
        settled: () => proxy.settled(),
        run: async (signal) => void await Promise.all([proxy.run(signal), receiver.run(signal)]),
      },
      folders,
      problems: () => proxy.problems,
      avoid: (silent) => proxy.avoid(silent),
      receiverStatus: () => ({ Certificate: certificates.certificate, ...receiver.status }),
      remove: async (signal) => {
        certificates.remove();
        await containers.ensure(() => undefined, signal);
      },
    };
  }

  calls(): NodeCalls {
    return serveCalls(PROXY_CALLS, {
      "proxy-requests": async () => await this.#proxy?.requests() ?? {},
      "proxy-access": async () => await this.#proxy?.access() ?? [],
      "task-ports": async ({ task }, { signal }) => {
        const { containerId } = this.#host.tasks()?.worker.localTasks()
          .find(({ taskId }) => taskId === task) ?? {};
        if (!containerId) throw new FleetError("not-found", "the task does not run on this node");
        // A port that is called served must lead to the task.
        const limit = AbortSignal.timeout(RULES_MS);
        const [ports] = await Promise.all([
          readTaskPorts(this.#host.engine, containerId, signal),
          this.#host.tasks()?.applied(limit).catch(() => {}),
          this.#receiver && abortable(this.#receiver.started(), limit).catch(() => {}),
        ]);
        return ports;
      },
      "proxy-check": async ({ config }, { signal }) => {
        if (!this.#proxy) throw new FleetError("not-found", "no proxy runs on this node");
        return { Problem: await this.#proxy.check(config, signal) ?? "" };
      },
    });
  }
}
