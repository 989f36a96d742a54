import { parseHostPort } from "@/src/base/addresses.ts";
import type { Duplex } from "@/src/base/duplex.ts";
import { connectedUser } from "@/src/base/connected_user.ts";
import { FleetError, messageOf, withCause } from "@/src/base/errors.ts";
import type { Logger } from "@/src/base/log.ts";
import { serveStreaming, type StreamingServer } from "./streaming_server.ts";
import { IMAGE_REGISTRY } from "@/src/model/images/cluster_image.ts";

/**
 * This node's image registry. `problem` says why the registry cannot be reached, and is undefined
 * if the registry is reachable.
 */
export interface LoopbackRegistry {
  readonly problem: string | undefined;
  close(): Promise<void>;
}

/** `127.0.0.1`, and `::1`, since `localhost` can mean either. */
const ADDRESSES = ["127.0.0.1", "::1"];

/**
 * Serves the registry to this machine's engine. Connections from users other than root are refused,
 * because pushing an image would let those users replace a service's code.
 */
export async function serveLoopback(
  port: number,
  answer: (request: Request) => Response | Promise<Response>,
  logger: Logger,
  userOf: typeof connectedUser = connectedUser,
): Promise<LoopbackRegistry> {
  const servers: StreamingServer[] = [];
  let problem: string | undefined;
  for (const hostname of ADDRESSES) {
    try {
      servers.push(
        await serveStreaming(
          hostname,
          port,
          answer,
          { admits: (client) => userOf(client, { hostname, port }) === 0, refuse: notRoot },
        ),
      );
    } catch (error) {
      // Machines without IPv6 have no ::1.
      if (hostname !== ADDRESSES[0]) continue;
      problem = withCause(`port ${port} of ${hostname} cannot be used for images`, error);
      logger.log("warn", problem);
    }
  }
  return {
    problem,
    close: async () => {
      // Cancel running transfers instead of waiting: they can take a long time, and clients retry
      // them.
      await Promise.all(servers.map((server) => server.close()));
    },
  };
}

function notRoot(): Response {
  const message =
    "only programs of root, such as the Docker Engine, can use the cluster's registry";
  return Response.json({ errors: [{ code: "DENIED", message }] }, {
    status: 403,
    headers: { connection: "close" },
  });
}

/** Connects to the registry of this machine's agent. @throws FleetError unavailable */
export async function dialLoopback(): Promise<Duplex> {
  const { host, port } = parseHostPort(IMAGE_REGISTRY, 0);
  try {
    return await Deno.connect({ hostname: host, port });
  } catch (error) {
    throw new FleetError(
      "unavailable",
      `this node does not store images (${messageOf(error)}): fleet doctor says why`,
    );
  }
}
