/** Serves the agent's API on its socket, on its TCP port, and to tasks that mount the socket. */
import { containerLabels } from "../adapters/docker/labels.ts";
import { withClusterContainers } from "../api/routes/containers/cluster_containers.ts";
import type { Duplex } from "../base/duplex.ts";
import { serveTls } from "../adapters/api_tls/server.ts";
import { realClock } from "../adapters/host/real_clock.ts";
import { serveUnixSocket } from "../adapters/host/unix_server.ts";
import type { EngineFetch } from "../api/engine_fetch.ts";
import { findRemoteTask } from "../api/routes/containers/remote_containers.ts";
import { remoteExchange } from "../api/routes/containers/remote_exchange.ts";
import { admit, hasTokens } from "../api/access/admit.ts";
import { whileStanding } from "../api/access/standing.ts";
import { type FrontOptions, serveConnection } from "../api/front/front.ts";
import { fleetRoutes } from "../api/routes/fleet_routes.ts";
import { FEATURES } from "./features.ts";
import type { AgentParts } from "./agent_parts.ts";

type Serve = (connection: Duplex, user: string, more?: Partial<FrontOptions>) => Promise<void>;

export type ApiListeners = Awaited<ReturnType<typeof listenForApi>>;

export async function listenForApi(parts: AgentParts) {
  const { options, local, node, api } = parts;
  const serve = frontOf(parts);
  local.serveTask = (connection, { service, view }) => {
    const user = `service ${service}`;
    const app = withClusterContainers(api(user), node, containerLabels);
    return serve(connection, user, view === "cluster" ? { app } : {});
  };
  const server = await serveUnixSocket(
    options.socket,
    (connection, user) => serve(connection, user),
  );
  return { server, tcp: maybeListenOnTcp(parts, serve) };
}

function frontOf({ engine, node, api, features, local, logger }: AgentParts): Serve {
  const dialEngine = () => engine.dial();
  const askEngine: EngineFetch = (target, init) => engine.raw(target, init);
  const isRemote = async (container: string) =>
    await findRemoteTask(node, askEngine, container) !== undefined;
  return (connection, user, more = {}) =>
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
}

function maybeListenOnTcp({ options, node, api, logger }: AgentParts, serve: Serve) {
  return options.tcp && serveTls({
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
}
