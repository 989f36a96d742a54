import type { HostPort } from "../../base/addresses.ts";

const MAX_BYTES = 256;

/** Short texts over UDP, without any guarantee. */
export const datagrams = {
  async listen(
    { host, port }: HostPort,
    onText: (text: string, sender: string) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    signal.throwIfAborted();
    const socket = Deno.listenDatagram({ transport: "udp", hostname: host, port });
    signal.addEventListener("abort", () => socket.close(), { once: true });
    const buffer = new Uint8Array(MAX_BYTES);
    for (;;) {
      const [bytes, from] = await socket.receive(buffer);
      const sender = (from as Deno.NetAddr).hostname.replace(/^::ffff:/, "");
      await onText(new TextDecoder().decode(bytes), sender);
    }
  },

  async send(from: string, targets: readonly HostPort[], text: string): Promise<void> {
    const socket = Deno.listenDatagram({ transport: "udp", hostname: from, port: 0 });
    const bytes = new TextEncoder().encode(text);
    for (const { host, port } of targets) {
      // An old address may have no route.
      await socket.send(bytes, { transport: "udp", hostname: host, port }).catch(() => {});
    }
    socket.close();
  },
};
