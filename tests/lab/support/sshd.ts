import { must } from "@/src/adapters/lab_hosts/process.ts";
import { until } from "../../support/until.ts";

export interface Sshd {
  readonly folder: string;
  readonly port: number;
  /**
   * A value for PATH that makes `ssh` run a wrapper script. The wrapper logs in to this server with
   * a key and never prompts.
   */
  readonly path: string;
}

export function freePort(): number {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = listener.addr as Deno.NetAddr;
  listener.close();
  return port;
}

/**
 * Runs an SSH server on 127.0.0.1 until `run` ends. With {@link Sshd.path} as PATH, the `ssh`
 * command can log in to this server as root.
 */
export async function withSshd(run: (sshd: Sshd) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "fleet-ssh-" });
  const port = freePort();
  await Deno.mkdir("/run/sshd", { recursive: true });
  for (const name of ["host", "user"]) {
    await must(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", `${folder}/${name}`]);
  }
  for (const name of ["bin", "there"]) await Deno.mkdir(`${folder}/${name}`);
  const script = (path: string, text: string) =>
    Deno.writeTextFile(`${folder}/${path}`, `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  await script(
    "bin/ssh",
    `exec /usr/bin/ssh -F none -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR -i ${folder}/user "$@"`,
  );
  // SSH sessions find this fake `fleet` command, which records its arguments and its input.
  await script("there/fleet", `echo "$*" >>${folder}/called; cat >>${folder}/input; echo done`);
  await Deno.writeTextFile(
    `${folder}/sshd_config`,
    `ListenAddress 127.0.0.1:${port}
HostKey ${folder}/host
AuthorizedKeysFile ${folder}/user.pub
StrictModes no
UsePAM no
PermitRootLogin yes
PidFile none
SetEnv PATH=${folder}/there:/usr/bin:/bin
`,
  );
  const sshd = new Deno.Command("/usr/sbin/sshd", {
    args: ["-D", "-e", "-f", `${folder}/sshd_config`],
    stdin: "null",
    stdout: "null",
    stderr: "null",
  }).spawn();
  try {
    await until("sshd", async () => {
      const connection = await Deno.connect({ hostname: "127.0.0.1", port }).catch(() => undefined);
      connection?.close();
      return connection !== undefined;
    });
    await run({ folder, port, path: `${folder}/bin:${Deno.env.get("PATH")}` });
  } finally {
    sshd.kill("SIGTERM");
    await sshd.status;
    await Deno.remove(folder, { recursive: true });
  }
}
