import { dirname } from "node:path";
import { FleetError } from "../../base/errors.ts";
import { makeOpenFolders } from "./open_folders.ts";
import { PeerUsers } from "./peer_user.ts";
import { accepted } from "./accepted.ts";
import { close } from "../../base/duplex.ts";

const GROUP = "fleet";

/**
 * Listens on a unix socket that only root and the group `fleet` (if it exists) can use. Access is
 * restricted because the socket grants root privileges on the cluster's machines. `serve` is called
 * with each connection and the name of the connecting user. A stale socket file is replaced.
 * @throws FleetError conflict if another process listens on the socket
 */
export async function serveUnixSocket(
  path: string,
  serve: (connection: Deno.UnixConn, user: string) => Promise<void>,
): Promise<{ close(): void }> {
  await makeOpenFolders(dirname(path));
  if (await someoneListens(path)) {
    throw new FleetError(
      "conflict",
      `${path} is in use by another fleet agent; stop it, or choose another --socket`,
    );
  }
  await Deno.remove(path).catch(() => {});
  const listener = listenForNobody(path);
  const group = groupId(GROUP);
  // An agent that does not run as root can chown the socket only to a group that it belongs to.
  const isShared = group !== undefined &&
    await Deno.chown(path, null, group).then(() => true, () => false);
  await Deno.chmod(path, isShared ? 0o660 : 0o600);
  const users = new PeerUsers(path);
  const connections = new Set<Deno.UnixConn>();
  void (async () => {
    for await (const connection of accepted(listener)) {
      connections.add(connection);
      const user = users.whoConnected();
      serve(connection, user.name).catch(() => {}).finally(() => {
        connections.delete(connection);
        user.gone();
      });
    }
  })().catch(() => {});
  return {
    close: () => {
      listener.close();
      users.close();
      for (const connection of connections) {
        close(connection);
      }
      try {
        Deno.removeSync(path);
      } catch {
        // Something else has removed the file already.
      }
    },
  };
}

/**
 * Creates the socket with mode 0600. With the default mode, any user could connect in the moment
 * before the caller sets the final permissions.
 */
function listenForNobody(path: string): Deno.UnixListener {
  const before = Deno.umask(0o177);
  try {
    return Deno.listen({ transport: "unix", path });
  } finally {
    Deno.umask(before);
  }
}

async function someoneListens(path: string): Promise<boolean> {
  try {
    (await Deno.connect({ transport: "unix", path })).close();
    return true;
  } catch {
    return false;
  }
}

function groupId(name: string): number | undefined {
  try {
    const line = Deno.readTextFileSync("/etc/group").split("\n").find((entry) =>
      entry.startsWith(`${name}:`)
    );
    return line === undefined ? undefined : Number(line.split(":")[2]);
  } catch {
    return undefined;
  }
}
