import assert from "node:assert/strict";
import { isOffLimits } from "./local_targets.ts";

Deno.test("local addresses are open only to a registry that is there, and fleet's own to none", () => {
  const [remote, loopback] = [["192.0.2.1"], ["127.0.0.1", "::1"]];
  const own = ["127.9.0.1", "0.0.0.0", "::", "::1", "::ffff:127.0.0.1", "::ffff:7f00:1"];
  for (const address of own) {
    assert.ok(isOffLimits(remote, [...remote, address], "80"), address);
    assert.ok(isOffLimits([...remote, ...loopback], [address], "80"), address);
    assert.ok(isOffLimits([], [address], "80"), address);
    assert.ok(!isOffLimits(loopback, [address], "80"), address);
    assert.ok(isOffLimits(loopback, [address], "2378"), address);
  }
  for (const address of ["169.254.7.7", "fe80::1%eth0", "::ffff:a9fe:707"]) {
    assert.ok(isOffLimits(remote, [address], "") && isOffLimits(loopback, [address], ""), address);
  }
  assert.ok(!isOffLimits(remote, ["10.0.0.1", "2001:db8::1", "::ffff:10.0.0.1"], "2378"));
});
