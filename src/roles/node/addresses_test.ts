import assert from "node:assert/strict";
import {
  foundersAddresses,
  joinersAddress,
  recoveredAddresses,
  resolveAdvertiseAddress,
  resolveDataPathAddress,
  resolveListenAddress,
} from "./addresses.ts";

const machine = (...entries: [string, string][]) => ({
  list: () =>
    [["lo", "127.0.0.1"], ...entries].map(([name, address]) => ({
      name: name!,
      address: address!,
      length: address!.includes(":") ? 64 : 24,
    })),
  towards: () => Promise.resolve(undefined),
});
const advertise = (
  interfaces: ReturnType<typeof machine>,
  given?: string,
  listen = "0.0.0.0:2377",
) => resolveAdvertiseAddress({ given, listen, interfaces });

Deno.test("a machine's only address is advertised by default", () => {
  assert.equal(
    advertise(machine(["eth0", "10.0.0.5"], ["docker0", "172.17.0.1"])),
    "10.0.0.5:2377",
  );
});

Deno.test("several candidates are listed, in the words that Docker's client recognises", () => {
  assert.throws(() => advertise(machine(["eth0", "10.0.0.5"], ["eth1", "10.1.0.5"])), {
    kind: "invalid",
    message:
      /could not choose an IP address to advertise .*10\.0\.0\.5 on eth0 and 10\.1\.0\.5 on eth1.* --advertise-addr$/,
  });
  assert.throws(() => advertise(machine(["eth0", "10.0.0.5"], ["eth0", "10.0.0.6"])), {
    message: /multiple addresses on interface eth0 \(10\.0\.0\.5 and 10\.0\.0\.6\)/,
  });
  assert.throws(() => advertise(machine()), { message: /could not find the system's IP address/ });
});

Deno.test("an address, an interface name and a port can be given", () => {
  const two = machine(["eth0", "10.0.0.5"], ["eth1", "10.1.0.5"]);
  assert.equal(advertise(two, "10.1.0.5"), "10.1.0.5:2377");
  assert.equal(advertise(two, "eth0:4000"), "10.0.0.5:4000");
  assert.equal(advertise(two, undefined, "10.0.0.5:9"), "10.0.0.5:9");
});

Deno.test("a neighbour's address is refused, with a list of this machine's addresses", () => {
  assert.throws(() => advertise(machine(["eth0", "10.0.0.5"]), "10.0.0.9"), {
    message: "advertise address 10.0.0.9 is not an address of this machine; it has 10.0.0.5",
  });
  assert.throws(() => advertise(machine(["eth0", "10.0.0.5"]), "eth7"), {
    message: /neither an IP address nor an interface/,
  });
});

Deno.test("listening defaults to every address on Docker's port", () => {
  assert.equal(resolveListenAddress(undefined, machine()), "0.0.0.0:2377");
  assert.equal(resolveListenAddress("eth0", machine(["eth0", "10.0.0.5"])), "10.0.0.5:2377");
  assert.throws(() => resolveListenAddress("10.0.0.5:99999", machine()), {
    message: /between 1 and 65535/,
  });
});

Deno.test("the data path is a given address or interface, otherwise the advertised address", () => {
  const two = machine(["eth0", "10.0.0.5"], ["eth1", "10.1.0.5"]);
  const path = (given?: string, advertise = "10.0.0.5:2377") =>
    resolveDataPathAddress(given, advertise, two);
  assert.equal(path(), "10.0.0.5");
  assert.equal(path(""), "10.0.0.5");
  assert.equal(path("10.1.0.5"), "10.1.0.5");
  assert.equal(path("eth1"), "10.1.0.5");
  assert.equal(path(undefined, "0.0.0.0:2377"), "", "that is no address");
  assert.throws(() => path("eth9"), {
    kind: "invalid",
    message: /"eth9" is neither an IP address/,
  });
  assert.throws(() => path("0.0.0.0"), { message: /data path address must be a non-zero IP/ });
  assert.throws(() => path("10.2.0.5"), {
    message: /10\.2\.0\.5 is not an address of this machine; it has 10\.0\.0\.5, 10\.1\.0\.5/,
  });
});

Deno.test("an address outside the machine's subnets is the outer address of 1:1 NAT", () => {
  const two = machine(["wg0", "10.1.0.5"], ["eth0", "10.0.0.5"]);
  const interfaces = { ...two, ofDefaultRoute: () => "eth0" };
  const request = { AdvertiseAddr: "203.0.113.7" };
  const own = foundersAddresses(request, { interfaces, listenAddr: "" });
  assert.deepEqual([own.advertiseAddr, own.dataPathAddr, own.nat], [
    "203.0.113.7:2377",
    "10.0.0.5",
    "all",
  ]);
  assert.deepEqual(recoveredAddresses({}, own, interfaces), own);
  assert.equal(recoveredAddresses({ AdvertiseAddr: "203.0.113.8" }, own, interfaces).nat, "all");
  assert.equal(recoveredAddresses({ AdvertiseAddr: "eth0" }, own, interfaces).nat, undefined);
  const apart = foundersAddresses({ ...request, DataPathAddr: "wg0" }, {
    interfaces,
    listenAddr: "",
  });
  assert.deepEqual([apart.dataPathAddr, apart.nat], ["10.1.0.5", "control"]);
  assert.throws(
    () => foundersAddresses(request, { interfaces: two, listenAddr: "" }),
    /--listen-addr/,
  );
});

Deno.test("a node with an IPv6 address listens on IPv6", async () => {
  const interfaces = machine(["eth0", "fe80::5"], ["eth0", "2001:db8::5"], [
    "docker0",
    "172.17.0.1",
  ]);
  for (const AdvertiseAddr of ["", "eth0", "2001:DB8:0::5"]) {
    assert.deepEqual(
      foundersAddresses({ AdvertiseAddr }, { interfaces, listenAddr: "0.0.0.0:2377" }),
      {
        listenAddr: "[::]:2377",
        advertiseAddr: "[2001:db8::5]:2377",
        dataPathAddr: "2001:db8::5",
        nat: undefined,
      },
    );
  }
  const both = machine(["eth0", "10.0.0.5"], ["eth0", "2001:db8::5"]);
  const joins = (managerAddr: string) =>
    joinersAddress({ given: "", listen: "0.0.0.0:2377", interfaces: both }, {
      role: "manager",
      managerAddr,
    });
  assert.equal(await joins("[2001:db8::1]:2377"), "[2001:db8::5]:2377");
  assert.equal(await joins("10.0.0.1:2377"), "10.0.0.5:2377");
});
