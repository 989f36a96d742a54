import assert from "node:assert/strict";
import { maybeUpdateUnit } from "./unit.ts";

const OLD = "[Service]\nUMask=0077\nRestrictSUIDSGID=yes\nNice=5\n";

Deno.test("an old unit no longer wants the engine, and still starts after it", async () => {
  const path = await Deno.makeTempFile();
  try {
    const after = "After=network-online.target docker.service\n";
    await Deno.writeTextFile(path, `Wants=network-online.target docker.service\n${after}`);
    const systemctl = () => Promise.resolve(`MainPID=${Deno.pid}\nFragmentPath=${path}\n`);
    assert.equal(await maybeUpdateUnit(systemctl), path);
    assert.equal(await Deno.readTextFile(path), `Wants=network-online.target\n${after}`);
  } finally {
    await Deno.remove(path);
  }
});

Deno.test("an old unit spares the agent's children, unless a person has chosen otherwise", async () => {
  const path = await Deno.makeTempFile();
  try {
    const systemctl = () => Promise.resolve(`MainPID=${Deno.pid}\nFragmentPath=${path}\n`);
    await Deno.writeTextFile(path, "TimeoutStopSec=15\nNice=5\n");
    await maybeUpdateUnit(systemctl);
    assert.equal(await Deno.readTextFile(path), "TimeoutStopSec=15\nKillMode=mixed\nNice=5\n");
    await Deno.writeTextFile(path, "TimeoutStopSec=15\nKillMode=process\n");
    assert.equal(await maybeUpdateUnit(systemctl), undefined);
  } finally {
    await Deno.remove(path);
  }
});

Deno.test("an old unit is updated once, and only by the agent that it runs", async () => {
  const path = await Deno.makeTempFile();
  try {
    await Deno.writeTextFile(path, OLD);
    await Deno.chmod(path, 0o644);
    const running = (pid: number) => () =>
      Promise.resolve(`MainPID=${pid}\nFragmentPath=${path}\n`);
    assert.equal(await maybeUpdateUnit(running(Deno.pid + 1)), undefined);
    assert.equal(await maybeUpdateUnit(() => Promise.resolve(undefined)), undefined);
    assert.equal(await Deno.readTextFile(path), OLD);

    assert.equal(await maybeUpdateUnit(running(Deno.pid)), path);
    const updated = "[Service]\nUMask=0077\nOOMPolicy=continue\nNice=5\n";
    assert.equal(await Deno.readTextFile(path), updated);
    assert.equal((await Deno.stat(path)).mode! & 0o777, 0o644);
    assert.equal(await maybeUpdateUnit(running(Deno.pid)), undefined);
  } finally {
    await Deno.remove(path);
  }
});
