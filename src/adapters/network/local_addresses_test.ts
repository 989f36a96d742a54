import { deepStrictEqual, rejects } from "node:assert/strict";
import { until } from "@/tests/support/until.ts";
import { localIpv6 } from "./local_addresses.ts";

const ipv4 = (name: string, address: string) => ({
  name,
  family: "IPv4" as const,
  address,
  scopeid: null,
});
const ipv6 = (name: string, address: string, scopeid = 0) => ({
  name,
  family: "IPv6" as const,
  address,
  scopeid,
});

Deno.test("local addresses: only IPv6 addresses are listed, link-local ones with their interface, none of veth devices", () => {
  deepStrictEqual(
    localIpv6([
      ipv4("lo", "127.0.0.1"),
      ipv6("lo", "::1"),
      ipv4("eth0", "192.0.2.2"),
      ipv6("eth0", "fe80::1", 2),
      ipv6("eth1", "fd00::2"),
      ipv6("eth1", "fe80::1", 3),
      ipv6("veth0815", "fe80::2", 9),
      ipv4("fl-4096", "10.0.0.1"),
      ipv6("fl-4096", "fe80::3", 7),
    ]),
    ["::1", "fd00::2", "fe80::1%2", "fe80::1%3"],
  );
  deepStrictEqual(localIpv6([ipv4("lo", "127.0.0.1")]), []);
});

/** Listens at `hostname`, and checks that a datagram to this address arrives. */
async function echoAt(hostname: string): Promise<void> {
  const socket = Deno.listenDatagram({ transport: "udp", hostname, port: 0 });
  try {
    const { port } = socket.addr as Deno.NetAddr;
    // Send to the address without its interface index (`%N`). The relay's replies have no index
    // either, because Deno omits it when it reports a sender's address.
    await socket.send(new Uint8Array([7]), {
      transport: "udp",
      hostname: hostname.replace(/%.*/, ""),
      port,
    });
    const [datagram, from] = await socket.receive();
    deepStrictEqual([...datagram], [7]);
    deepStrictEqual((from as Deno.NetAddr).port, port);
  } finally {
    const waiting = socket.receive();
    socket.close();
    await rejects(waiting);
  }
}

Deno.test("local addresses: each address of this machine can be listened at", async () => {
  const addresses = () => localIpv6(Deno.networkInterfaces());
  for (const hostname of addresses()) {
    // Retry, because labs on this machine can add and remove interfaces at any time. The kernel
    // lists a new address at once, but the address is unusable for a second or two, until duplicate
    // address detection ends.
    await until(`${hostname} answers, or is gone`, async () => {
      if (addresses().includes(hostname)) await echoAt(hostname);
      return true;
    });
  }
});
