import assert from "node:assert/strict";
import { FleetCommand } from "../fleet_command.ts";
import { verb as exec } from "./exec.ts";
import { verb as run } from "./run.ts";
import { wantsTerminal } from "./terminal.ts";

Deno.test("exec and run understand each spelling of the flags for a terminal", () => {
  for (const verb of [exec, run]) {
    const hasTerminal = (flags: string[], stdin = true, stdout = true) => {
      const command = new FleetCommand();
      verb.define(command);
      command.parseOptions(flags);
      return wantsTerminal({ stdin: { isTTY: stdin }, stdout: { isTTY: stdout } }, command.opts());
    };
    for (const flag of ["-T", "--no-tty", "--no-TTY", "--no-TTY=true", "--tty=false", "-d"]) {
      assert.equal(hasTerminal([flag]), false, flag);
    }
    assert.equal(hasTerminal([]), true);
    assert.equal(hasTerminal(["-it"], true, false), false);
    assert.equal(hasTerminal(["--no-TTY=false"], true, false), true);
    assert.equal(hasTerminal(["--no-TTY=false"], false), false);
  }
});
