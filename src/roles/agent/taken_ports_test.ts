import assert from "node:assert/strict";
import type { PublishedServer } from "../../core/network/balancing/balancer.ts";
import { TakenPorts } from "./taken_ports.ts";

const port = (published: number): PublishedServer => ({
  name: "web",
  protocol: "tcp",
  published,
  target: 80,
  reals: [],
});

Deno.test("a port that a program listens at is left to the program, which is named", async () => {
  const taken = new TakenPorts(() => Promise.resolve(new Map([["tcp/22", "sshd (pid 7)"]])));
  const { free, problems } = await taken.look([port(22), port(8080)], false);
  assert.deepEqual(free.map(({ published }) => published), [8080]);
  assert.deepEqual(problems.get("tcp/22")!.scope, { Kind: "port", Port: "22/tcp", Service: "web" });
  assert.match(
    problems.get("tcp/22")!.sentence,
    /port 22\/tcp of service web is in use by sshd \(pid 7\)/,
  );
});

Deno.test("a port that the mesh already serves stays with the mesh when a program starts to listen there", async () => {
  const users = new Map<string, string>();
  const taken = new TakenPorts(() => Promise.resolve(new Map(users)));
  await taken.look([port(8080)], false);
  users.set("tcp/8080", "nginx (pid 9)");
  const { free, problems } = await taken.look([port(8080)], true);
  assert.equal(free.length, 1);
  assert.match(problems.get("tcp/8080")!.sentence, /answered by the mesh, so nginx \(pid 9\)/);
});

Deno.test("a port becomes free at the next audit after the program has ended", async () => {
  const users = new Map([["tcp/8080", "nginx (pid 9)"]]);
  let looks = 0;
  const taken = new TakenPorts(() => Promise.resolve(new Map((looks++, users))));
  assert.equal((await taken.look([port(8080)], false)).free.length, 0);
  users.clear();
  assert.equal((await taken.look([port(8080)], false)).free.length, 0);
  assert.equal(looks, 2, "only the first check asks, and confirms its finding");
  assert.equal((await taken.look([port(8080)], true)).free.length, 1);
});

Deno.test("a port that another task is about to release is checked again without an audit", async () => {
  const users = new Map([["tcp/8080", "docker-proxy (pid 9)"]]);
  const taken = new TakenPorts(
    () => Promise.resolve(new Map(users)),
    () => Promise.resolve(new Set(users.keys())),
  );
  const before = await taken.look([port(8080)], false);
  assert.deepEqual([before.free.length, [...before.passing]], [0, ["tcp/8080"]]);
  users.clear();
  const after = await taken.look([port(8080)], false);
  assert.deepEqual([after.free.length, after.passing.size], [1, 0], "without an audit");
});

Deno.test("a range is served without its taken ports, and is one problem", async () => {
  const users = new Map([["udp/10007", "a (pid 7)"], ["udp/10005", "b (pid 8)"], [
    "udp/40000",
    "ntpd",
  ]]);
  const taken = new TakenPorts(() => Promise.resolve(new Map(users)));
  const range: PublishedServer = { ...port(10_000), protocol: "udp", count: 40_000 };
  const { free, problems } = await taken.look([range], false);
  assert.deepEqual(free, [{ ...range, except: [10_005, 10_007, 40_000] }]);
  assert.deepEqual([...problems.keys()], ["udp/10000"]);
  assert.match(
    problems.get("udp/10000")!.sentence,
    /^port range 10000-49999\/udp of service web has 2 taken ports; 10005 is in use by b /,
  );
  users.clear();
  users.set("udp/45000", "a client");
  const later = await taken.look([range], true);
  assert.deepEqual([later.free, later.problems.size], [[range], 0]);
});

Deno.test("a port that changes its address takes no program's place, and none takes fleet's", async () => {
  const at = (...addresses: string[]) => ({ ...port(5432), ...(addresses[0] && { addresses }) });
  const isServed = async (before: PublishedServer, now: PublishedServer, user = "postgres") => {
    const users = new Map<string, string>();
    const taken = new TakenPorts(() => Promise.resolve(new Map(users)));
    await taken.look([before], false);
    users.set("tcp/5432", user);
    await taken.look([now], true);
    return (await taken.look([now], true)).free.length > 0;
  };
  assert.equal(await isServed(at("127.0.0.2"), at("127.0.0.1")), false);
  assert.equal(await isServed(at("127.0.0.2"), at()), false);
  assert.equal(await isServed(at(), at(), "fleet itself"), false);
  assert.equal(await isServed(at(), at("127.0.0.1")), true);
});

Deno.test("a program at one address of a shared port takes only that address", async () => {
  const taken = new TakenPorts((asked) => {
    // As the real look-up, this one knows one entry for each port.
    const isAsked = asked.at(-1)!.addresses!.includes("127.0.0.1");
    return Promise.resolve(new Map(isAsked ? [["tcp/53", "dnsmasq (pid 7)"]] : []));
  });
  const servers = ["127.0.0.1", "127.0.0.2"].map((one) => ({ ...port(53), addresses: [one] }));
  const { free, problems } = await taken.look(servers, false);
  assert.deepEqual([free, problems.size], [[servers[1]], 1]);
});

Deno.test("a task that stops during the check is not taken for a program", async () => {
  const users = new Map([["tcp/8080", "docker-proxy (pid 9)"]]);
  const taken = new TakenPorts(() => Promise.resolve(new Map(users)), () => {
    users.clear();
    return Promise.resolve(new Set());
  });
  const { free, problems } = await taken.look([port(8080)], false);
  assert.deepEqual([free.length, problems.size], [1, 0]);
});
