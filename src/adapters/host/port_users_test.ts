import assert from "node:assert/strict";
import { portUsers } from "./port_users.ts";

Deno.test("programs that listen are named, and unused ports are omitted", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = listener.addr as Deno.NetAddr;
  const free = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const freePort = (free.addr as Deno.NetAddr).port;
  free.close();
  const found = await portUsers(
    [{ protocol: "tcp", port }, { protocol: "tcp", port: freePort }, {
      protocol: "udp",
      port,
    }],
    undefined,
    1,
  );
  assert.deepEqual([...found.keys()], [`tcp/${port}`]);
  assert.match(found.get(`tcp/${port}`)!, new RegExp(`^\\S+ \\(pid ${Deno.pid}\\)$`));
});

Deno.test("the agent's own API and dashboard count as users of their ports, its part of the mesh does not", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = listener.addr as Deno.NetAddr;
  const asked = [{ protocol: "tcp" as const, port }];
  assert.deepEqual([...await portUsers(asked)], [[`tcp/${port}`, "fleet itself"]]);
  assert.equal((await portUsers(asked, (own) => own === port)).size, 0);
});

Deno.test("UDP: programs of the machine are named, and the agent's own sockets are not", async () => {
  const socket = Deno.listenDatagram({ transport: "udp", hostname: "::1", port: 0 });
  const { port } = socket.addr as Deno.NetAddr;
  const asked = [{ protocol: "udp" as const, port }, { protocol: "tcp" as const, port }];
  assert.equal((await portUsers(asked, (own) => own === port)).size, 0);
  const found = await portUsers(asked, (own) => own === port, 1);
  assert.deepEqual([...found.keys()], [`udp/${port}`]);
  socket.close();
});

Deno.test("a socket that closes during the search has no user", async () => {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  let isOpen = true;
  const asked = {
    protocol: "tcp" as const,
    port: (listener.addr as Deno.NetAddr).port,
    // The search compares the addresses after it has read the kernel's list.
    addresses: Object.assign(["127.0.0.1"], {
      includes(): boolean {
        if (isOpen) listener.close();
        isOpen = false;
        return true;
      },
    }),
  };
  assert.equal((await portUsers([asked])).size, 0);
});
