/**
 * Opens a local port that forwards connections to the port `target`. `cut` ends all connections and
 * refuses new ones, until `mend` is called.
 */
export function cuttablePort(target: number) {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const open = new Set<Deno.Conn>();
  let isCut = false;
  const end = (connection: Deno.Conn) => {
    open.delete(connection);
    try {
      connection.close();
    } catch {
      // The connection is already closed.
    }
  };
  const join = async (one: Deno.Conn) => {
    const other = await Deno.connect({ hostname: "127.0.0.1", port: target });
    open.add(one).add(other);
    const pass = (from: Deno.Conn, to: Deno.Conn) =>
      from.readable.pipeTo(to.writable).catch(() => {}).finally(() => {
        end(from);
        end(to);
      });
    void pass(one, other);
    void pass(other, one);
  };
  void (async () => {
    for await (const connection of listener) {
      if (isCut) end(connection);
      else await join(connection).catch(() => end(connection));
    }
  })().catch(() => {});
  const cut = () => {
    isCut = true;
    for (const connection of [...open]) end(connection);
  };
  return {
    port: listener.addr.port,
    cut,
    mend: () => void (isCut = false),
    close: () => {
      cut();
      listener.close();
    },
  };
}
