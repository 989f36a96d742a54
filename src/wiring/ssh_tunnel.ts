import type { SshLogin } from "@/cli/environment.ts";
import { FleetError } from "../base/errors.ts";
import { requireProgram } from "../base/installed.ts";
import { onInterrupt } from "./platform.ts";
import { outputOf } from "../adapters/host/child_output.ts";

/**
 * Time limit for connecting. It is long, because the user may have to find and touch a hardware key
 * to log in.
 */
const CONNECT_TIMEOUT_MS = 30_000;
const POLL_MS = 20;
const AGENT_SOCKET = "/run/fleet/fleet.sock";

/**
 * Forwards the socket of an agent on another machine to a local socket. OpenSSH does the
 * forwarding, so the user's SSH keys, SSH agent, jump hosts and known hosts apply.
 * @throws FleetError unavailable; ssh has already printed the reason
 */
export async function sshTunnel(
  destination: string,
  remote = AGENT_SOCKET,
): Promise<{ readonly socket: string; close(): void }> {
  requireProgram("ssh");
  const folder = await Deno.makeTempDir({ prefix: "fleet-ssh-" });
  const socket = `${folder}/agent.sock`;
  const flags = ["-o", "ExitOnForwardFailure=yes", "-o", "ServerAliveInterval=15"];
  const child = new Deno.Command("ssh", {
    args: ["-nNT", ...flags, "-L", `${socket}:${remote}`, ...target(destination)],
    stdin: "null",
    stdout: "null",
    stderr: "inherit",
  }).spawn();
  let ended = false;
  const status = child.status.then(() => void (ended = true));
  const close = () => {
    globalThis.removeEventListener("unload", close);
    if (!ended) child.kill("SIGTERM");
    try {
      Deno.removeSync(folder, { recursive: true });
    } catch {
      // An earlier call has already removed the folder.
    }
  };
  // Also close on exit: `Deno.exit`, for example after a broken pipe, skips the caller's `close`.
  globalThis.addEventListener("unload", close);
  const deadline = Date.now() + CONNECT_TIMEOUT_MS;
  while (!await Deno.stat(socket).then(() => true, () => false)) {
    if (ended || Date.now() > deadline) {
      close();
      throw new FleetError("unavailable", `no SSH connection to ${destination}: see above`);
    }
    await Promise.race([status, new Promise((resolve) => setTimeout(resolve, POLL_MS))]);
  }
  return { socket, close };
}

/**
 * Runs a shell script on another machine, with `input` as its standard input. ssh's own messages go
 * to this process's standard error.
 */
export async function runBySsh(
  destination: string,
  script: string,
  input: Uint8Array,
): Promise<{ readonly code: number; readonly stdout: string }> {
  requireProgram("ssh");
  const child = new Deno.Command("ssh", {
    args: ["-T", ...target(destination), script],
    stdin: "piped",
    stdout: "piped",
    stderr: "inherit",
  }).spawn();
  const output = outputOf(child);
  const writer = child.stdin.getWriter();
  // A script may end before it has read all input; its exit code says why.
  await writer.write(input as Uint8Array<ArrayBuffer>).catch(() => {});
  await writer.close().catch(() => {});
  const { code, stdout } = await output;
  return { code, stdout: new TextDecoder().decode(stdout) };
}

/**
 * Runs a command or a shell on another machine, in this process's terminal. Returns the command's
 * exit code, or 255 if ssh itself failed.
 */
export async function logIn(login: SshLogin): Promise<number> {
  requireProgram("ssh");
  const { host, user, port, jump, tty, command } = login;
  const args = [
    ...(tty ? ["-t"] : []),
    ...(jump ? ["-J", jump] : []),
    ...(user ? ["-l", user] : []),
    ...(port === undefined ? [] : ["-p", `${port}`]),
    ...["--", host, ...command],
  ];
  const child = new Deno.Command("ssh", {
    args,
    stdin: "inherit",
    stdout: "inherit",
    stderr: "inherit",
  }).spawn();
  // Only a terminal signals ssh too. This process waits for ssh, which restores that terminal.
  const stopListening = onInterrupt(() => child.kill("SIGTERM"));
  try {
    return (await child.status).code;
  } finally {
    stopListening();
  }
}

/** Converts `user@machine:port` to ssh arguments. */
function target(destination: string): string[] {
  const [, host = destination, port] = /^(.*?)(?::(\d+))?$/.exec(destination) ?? [];
  return [...(port ? ["-p", port] : []), "--", host];
}
