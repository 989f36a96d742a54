/**
 * Chooses the Docker Engine that builds a project's images, and connects Docker's client to it,
 * through an SSH tunnel or a local socket if necessary.
 */
import { connectedUser } from "@/src/base/connected_user.ts";
import { type Duplex, splice } from "@/src/base/duplex.ts";
import { parseHostPort } from "@/src/base/addresses.ts";
import { getNode, ownNodeId } from "@/src/client/nodes.ts";
import { type ApiClient, connect } from "@/src/client/client.ts";
import { findMachine } from "@/src/client/find_machine.ts";
import type { BuildContext } from "./build_context.ts";
import { LOCAL_ENGINE } from "../../docker_config/docker_config.client.ts";
import { IMAGE_REGISTRY } from "@/src/model/images/cluster_image.ts";

/** A Docker Engine that builds images and pushes them into the cluster. */
export interface Builder {
  /** The address at which the docker client reaches the engine. */
  readonly host: string;
  /** The connection to the engine. */
  readonly client: ApiClient;
  /** The agent whose registry the engine uses. */
  readonly agent: ApiClient;
  close(): void;
}

/** Whether the CLI is connected to a node over the network. */
export const isRemote = ({ client, via }: BuildContext): boolean =>
  via !== undefined || !client.host.startsWith("unix://");

/**
 * Chooses the Docker Engine for a build. The first rule that applies wins:
 * 1. If `node` is given, use that node's engine.
 * 2. If the CLI is connected to a remote node, use the local engine if it can push to the cluster.
 * 3. Use the engine of the node that the CLI is connected to.
 * @throws FleetError not-found, unavailable
 */
export async function chooseBuilder(
  context: BuildContext,
  node: string | undefined,
): Promise<Builder> {
  const { client } = context;
  if (node !== undefined && !await isConnectedNode(client, node)) {
    return await engineOverSsh(context, node);
  }
  if (node === undefined && isRemote(context)) {
    const local = await localEngine(context);
    if (local) return local;
  }
  if (client.host.startsWith("unix://")) {
    return { host: client.host, client, agent: client, close: () => {} };
  }
  const socket = await openAgentSocket(client);
  return { host: socket.host, client, agent: client, close: socket.close };
}

/** The engine of another node, which is reached through that node's agent. */
async function engineOverSsh({ client, env }: BuildContext, node: string): Promise<Builder> {
  const { destination } = await findMachine(client, node);
  const tunnel = await env.sshTunnel(destination);
  const host = `unix://${tunnel.socket}`;
  const agent = connect(host);
  return {
    host,
    client: agent,
    agent,
    close: () => {
      agent.close();
      tunnel.close();
    },
  };
}

/** Whether `reference` names the node that the client is connected to. */
async function isConnectedNode(client: ApiClient, reference: string): Promise<boolean> {
  if (reference === "self") return true;
  return (await getNode(client, reference)).ID === await ownNodeId(client);
}

/**
 * Returns this machine's engine, or undefined if it cannot push to the cluster. The engine pushes
 * to a loopback address, which this function forwards to the connected agent. That does not work
 * for an engine with a separate loopback interface, such as a rootless engine or one in a virtual
 * machine (macOS).
 */
async function localEngine({ client, env }: BuildContext): Promise<Builder | undefined> {
  const host = env.variable("DOCKER_HOST") || LOCAL_ENGINE;
  if (!host.startsWith("unix://")) return undefined;
  if (host === LOCAL_ENGINE && await isLocalEngineStopped(env)) return undefined;
  const engine = connect(host);
  try {
    const info = await engine.get<{ Name?: string; SecurityOptions?: readonly string[] }>("/info");
    const isRootless = (info.SecurityOptions ?? []).some((option) => option.includes("rootless"));
    if (Deno.build.os !== "linux" || info.Name !== Deno.hostname() || isRootless) {
      throw new Error("it has another loopback");
    }
    const { host: hostname, port } = parseHostPort(IMAGE_REGISTRY, 0);
    // The engine runs as root. Other users of this machine must not get the person's access.
    const isFromRoot = ({ remoteAddr }: Deno.Conn): boolean =>
      connectedUser(remoteAddr as Deno.NetAddr, { hostname, port }) === 0;
    const stopForwarding = forward(Deno.listen({ hostname, port }), client, isFromRoot);
    return {
      host,
      client: engine,
      agent: client,
      close: () => {
        engine.close();
        stopForwarding();
      },
    };
  } catch {
    engine.close();
    return undefined;
  }
}

/** Whether systemd alone listens on the engine's socket, so that a connection would start it. */
async function isLocalEngineStopped(env: BuildContext["env"]): Promise<boolean> {
  const isActive = async (unit: string): Promise<boolean> =>
    await env.runHelper("systemctl", ["is-active", unit], "") !== undefined;
  return await isActive("docker.socket") && !await isActive("docker.service");
}

/** The variables with which Docker's client talks to the same agent, as the same person. */
export async function dockerAccess(
  client: ApiClient,
): Promise<Disposable & { readonly variables: Readonly<Record<string, string>> }> {
  const cleared = {
    DOCKER_CONTEXT: "",
    DOCKER_TLS_VERIFY: "",
    DOCKER_TLS: "",
    DOCKER_CERT_PATH: "",
  };
  if (client.host.startsWith("unix://")) {
    return { variables: { ...cleared, DOCKER_HOST: client.host }, [Symbol.dispose]: () => {} };
  }
  const { host, folder, close } = await openAgentSocket(client);
  const HttpHeaders = client.token ? { Authorization: `Bearer ${client.token}` } : {};
  await Deno.writeTextFile(`${folder}/config.json`, JSON.stringify({ HttpHeaders }), {
    mode: 0o600,
  });
  return {
    variables: { ...cleared, DOCKER_HOST: host, DOCKER_CONFIG: folder },
    [Symbol.dispose]: close,
  };
}

/**
 * Opens a local unix socket that forwards to the agent. Programs that cannot use the CLI's client
 * certificate reach the agent through this socket.
 */
async function openAgentSocket(
  client: ApiClient,
): Promise<{ host: string; folder: string; close(): void }> {
  const folder = await Deno.makeTempDir({ prefix: "fleet-" });
  const path = `${folder}/engine.sock`;
  const close = forward(Deno.listen({ transport: "unix", path }), client);
  return {
    host: `unix://${path}`,
    folder,
    close: () => {
      close();
      Deno.removeSync(folder, { recursive: true });
    },
  };
}

/** Forwards each allowed connection to the agent. Returns a function that stops forwarding. */
function forward(
  listener: Deno.Listener,
  client: ApiClient,
  isAllowed: (connection: Deno.Conn) => boolean = () => true,
): () => void {
  void (async () => {
    for await (const connection of listener) {
      if (!isAllowed(connection)) {
        connection.close();
        continue;
      }
      client.dial().then(
        (agent) => splice(connection as Duplex, agent, new Uint8Array(0)),
        () => connection.close(),
      );
    }
  })();
  return () => listener.close();
}
