/** Tests that fleet corrects container MAC addresses, on real devices in a network namespace. */
import assert from "node:assert/strict";
import { inNetworkNamespace } from "../support/in_namespace.ts";

/**
 * A test program with three containers. c10 has the MAC address that other nodes expect, and c11
 * has a wrong one. c12 has changed its own MAC address, but the engine still lists the expected
 * one. fleet notices this change only after the node's kernel has seen packets from c12.
 */
const PROGRAM = `
const { HardwareAddressHost } = await import(Deno.args[0]);
const run = async (line) => {
  const [command, ...args] = line.split(" ");
  const { success, stdout, stderr } = await new Deno.Command(command, { args }).output();
  if (!success) throw new Error(line + ": " + new TextDecoder().decode(stderr));
  return new TextDecoder().decode(stdout);
};
await run("ip link add fl-9 type bridge");
await run("ip addr add 10.0.9.1/24 dev fl-9");
await run("ip link set fl-9 up");
const containers = [];
const own = await Deno.readLink("/proc/self/ns/net");
try {
  for (const [last, mac, listed] of [[10, "02:42:0a:00:09:0a"], [11, "8a:00:00:00:00:0b"], [12, "8a:00:00:00:00:0c", "02:42:0a:00:09:0c"]]) {
    const process = new Deno.Command("unshare", { args: ["--net", "cat"], stdin: "piped", stdout: "null" }).spawn();
    containers.push({ id: "c" + last, last, process, mac, listed: listed ?? mac });
    const { pid } = process;
    while (await Deno.readLink("/proc/" + pid + "/ns/net") === own) await run("true");
    await run("ip link add veth" + last + " type veth peer name eth1 netns " + pid);
    await run("ip link set veth" + last + " master fl-9 up");
    const inside = "nsenter -t " + pid + " -n ip ";
    await run(inside + "link set eth1 address " + mac + " up");
    await run(inside + "addr add 10.0.9." + last + "/24 dev eth1");
  }
  const looks = [];
  const engine = {
    socket: "none",
    version: async () => "1.51",
    request: async (_method, path) => {
      const one = containers.find(({ id }) => path === "/containers/" + id + "/json");
      if (one) {
        looks.push(one.id);
        return Response.json({ State: { Running: true, Pid: one.process.pid } });
      }
      return Response.json(containers.map(({ id, last, listed }) => ({
        Id: id, Names: ["/" + id],
        NetworkSettings: { Networks: { back: { EndpointID: id, IPAddress: "10.0.9." + last, MacAddress: listed } } },
      })));
    },
  };
  const host = new HardwareAddressHost(engine);
  const signal = AbortSignal.timeout(60_000);
  const state = async () => {
    const found = {};
    for (const { id, process } of containers) {
      const [link] = JSON.parse(await run("nsenter -t " + process.pid + " -n ip -j link show eth1"));
      found[id] = link.address;
    }
    return found;
  };
  const networks = [{ name: "back", bridge: "fl-9" }];
  const learned = async () => (await run("bridge fdb show br fl-9")).includes("8a:00:00:00:00:0b");
  await run("nsenter -t " + containers[1].process.pid + " -n busybox ping -c1 -W5 10.0.9.1");
  const before = await learned();
  const problems = [...await host.mend(networks, signal)];
  const first = await state();
  const after = await learned();
  await run("busybox ping -c1 -W5 10.0.9.12");
  await host.mend(networks, signal);
  const second = await state();
  await run("busybox ping -c1 -W5 10.0.9.11");
  looks.length = 0;
  await host.mend(networks, signal);
  console.log(JSON.stringify({ problems, first, second, looks, learned: [before, after] }));
} finally {
  for (const { process } of containers) { await process.stdin.close(); await process.status; }
}
`;

Deno.test("containers get the MAC addresses that other nodes expect", async () => {
  const found = await inNetworkNamespace(PROGRAM, "src/adapters/network/hardware_addresses.ts");
  const right = { c10: "02:42:0a:00:09:0a", c11: "02:42:0a:00:09:0b", c12: "02:42:0a:00:09:0c" };
  assert.deepEqual(found, {
    problems: [],
    first: { ...right, c12: "8a:00:00:00:00:0c" },
    second: right,
    // fleet does not inspect a corrected container again.
    looks: [],
    // The old address is removed from the bridge's forwarding table, because a container on another
    // node may be using it by now.
    learned: [true, false],
  });
});
