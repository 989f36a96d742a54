import assert from "node:assert/strict";
import { until } from "@/tests/support/until.ts";
import { freezersOf, thawBriefly, thawProcesses } from "./thaw.ts";
import { needing } from "@/tests/support/needs.ts";

const withMounts = needing("mount rights");

Deno.test("a container's freezer is found with both versions of cgroups", () => {
  const old = "6:freezer:/docker/abc\n5:cpu,cpuacct:/docker/abc\n";
  assert.deepEqual(freezersOf("abc", old), ["/sys/fs/cgroup/freezer/docker/abc/freezer.state"]);
  const unified = "0::/system.slice/docker-abc.scope\n";
  assert.deepEqual(freezersOf("abc", unified), [
    "/sys/fs/cgroup/system.slice/docker-abc.scope/cgroup.freeze",
  ]);
  const nested = "0::/system.slice/docker-abc.scope/init.scope\n";
  assert.deepEqual(freezersOf("abc", nested), freezersOf("abc", unified));
  assert.deepEqual(freezersOf("def", old + unified), []);
});

withMounts.test("frozen processes can run for a moment, and then be thawed for good", async () => {
  const id = `fleet-test-${crypto.randomUUID()}`;
  const own = await Deno.readTextFile("/proc/self/cgroup");
  const isOld = /^\d+:freezer:/m.test(own);
  const folder = `/sys/fs/cgroup/${isOld ? "freezer/" : ""}${id}`;
  const [file, frozen, thawed] = isOld
    ? ["freezer.state", "FROZEN", "THAWED"]
    : ["cgroup.freeze", "1", "0"];
  // Read the requested state, not `freezer.state`, which says FREEZING until the last process has
  // stopped.
  const order = `${folder}/${isOld ? "freezer.self_freezing" : file}`;
  const isFrozen = async () => (await Deno.readTextFile(order)).trim() === "1";
  await Deno.mkdir(folder);
  const child = new Deno.Command("cat", { stdin: "piped", stdout: "piped" }).spawn();
  let echoed = "";
  const reading = child.stdout.pipeThrough(new TextDecoderStream())
    .pipeTo(new WritableStream({ write: (text) => void (echoed += text) }));
  try {
    await Deno.writeTextFile(`${folder}/cgroup.procs`, String(child.pid));
    await Deno.writeTextFile(`${folder}/${file}`, frozen!);
    const writer = child.stdin.getWriter();
    await writer.write(new TextEncoder().encode("ran"));
    // Retry: on a busy machine, the process may not be scheduled during the first brief thaw.
    await until("the process has run", async () => {
      await thawBriefly(id);
      return echoed === "ran";
    });
    assert.equal(await isFrozen(), true);
    await thawProcesses(id);
    assert.equal(await isFrozen(), false);
  } finally {
    await Deno.writeTextFile(`${folder}/${file}`, thawed!);
    child.kill("SIGKILL");
    await Promise.all([child.status, reading]);
    await Deno.remove(folder);
  }
});
