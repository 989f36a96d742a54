import assert from "node:assert/strict";
import { type PeerUser, PeerUsers } from "./peer_user.ts";

const CONNECTIONS = 400;

Deno.test("each connection's user is found without checking all other connections", async () => {
  const folder = await Deno.makeTempDir({ prefix: "peer_user_" });
  const path = `${folder}/fleet.sock`;
  const listener = Deno.listen({ transport: "unix", path });
  const users = new PeerUsers(path);
  const open: { client: Deno.Conn; server: Deno.Conn; user: PeerUser }[] = [];
  const connect = async () => {
    const [server, client] = await Promise.all([
      listener.accept(),
      Deno.connect({ transport: "unix", path }),
    ]);
    open.push({ client, server, user: users.whoConnected() });
  };
  const close = (at: number) => {
    const [gone] = open.splice(at, 1);
    gone!.client.close();
    gone!.server.close();
    return gone!.user;
  };
  try {
    for (let i = 0; i < CONNECTIONS; i++) await connect();
    assert.equal(users.scans, 1, "the one at the start");
    // Make new connections reuse the file descriptors of closed connections. In every second round,
    // the reuse happens before `gone` is called for the closed connection.
    for (let i = 0; i < 50; i++) {
      const user = close((i * 7) % open.length);
      if (i % 2 === 0) user.gone();
      await connect();
      user.gone();
    }
    const own = `(uid ${Deno.uid()})`;
    assert.deepEqual(open.filter(({ user }) => !user.name.endsWith(own)), []);
    assert.ok(users.scans <= 60, `${users.scans} looks at all descriptors`);
  } finally {
    while (open.length > 0) close(0);
    users.close();
    listener.close();
    await Deno.remove(folder, { recursive: true });
  }
});
