import assert from "node:assert/strict";
import { machineFamily, missingOf, requireProgram } from "./installed.ts";
import {
  familyOf,
  installCommand,
  missingSentence,
  programsOf,
  programsOfNode,
} from "./programs.ts";

Deno.test("a missing program is named with its package and what does not work", () => {
  const said = (name: string, family: "debian" | "fedora") => missingSentence(name, family);
  assert.equal(
    said("nft", "debian"),
    "the program nft is not installed (apt-get install nftables): " +
      "without it there are no overlay networks or published ports",
  );
  assert.match(said("ip", "fedora"), /^the program ip is not installed \(dnf install iproute\)/);
  // The message offers two packages, because Debian 12 has no docker-cli package.
  assert.match(
    said("docker", "debian"),
    / \(apt-get install docker\.io, or apt-get install docker-cli\): /,
  );
  assert.equal(said("no-such-program", "debian"), "the program no-such-program is not installed");
});

Deno.test("packages have the names of the machine's distribution", () => {
  const family = (id: string, like = "") => familyOf(`NAME="X"\nID=${id}\nID_LIKE="${like}"\n`);
  assert.equal(family("ubuntu", "debian"), "debian");
  assert.equal(family('"rocky"', "rhel centos fedora"), "fedora");
  assert.equal(family('"opensuse-leap"', "suse opensuse"), "suse");
  assert.equal(family("manjaro", "arch"), "arch");
  assert.equal(family("alpine"), "alpine");
  assert.equal(machineFamily("/nonexistent"), "debian");
  const agent = programsOf("agent");
  assert.match(installCommand(agent, "debian"), /^apt-get install iproute2 nftables .*conntrack /);
  assert.match(installCommand(agent, "suse"), /^zypper install iproute2 .*conntrack-tools/);
});

Deno.test("a program is missing when it is neither on the PATH nor in a system folder", () => {
  const [ip] = programsOf("agent");
  assert.deepEqual(missingOf([{ ...ip!, name: "sh" }]), []);
  const unknown = { ...ip!, name: "no-such-program" };
  assert.deepEqual(missingOf([unknown]), [unknown]);
});

Deno.test("a command that needs a program names its package", () => {
  requireProgram("tar");
  assert.throws(() => requireProgram("ssh", ["/nonexistent"]), {
    kind: "unavailable",
    message: /^the program ssh is not installed \(.* openssh\S*\): without it fleet ssh, /,
  });
});

Deno.test("a worker needs all of the agent's programs except git", () => {
  const all = programsOf("agent");
  assert.deepEqual(programsOfNode({ isWorker: false }), all);
  assert.deepEqual(programsOfNode({ isWorker: true }), all.filter(({ name }) => name !== "git"));
});
