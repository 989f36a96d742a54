import { capture, must } from "@/src/adapters/lab_hosts/process.ts";
import { until } from "../../support/until.ts";

/** An address for documentation (RFC 5737). The network has no way to any other. */
export const OUTSIDE = "192.168.66.1";
const at = (path: string) => new URL(path, import.meta.url).pathname;

/** Creates a private authority and the server's certificate. */
const PREPARE = `set -e
new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
$new -keyout ca.key -out ca.crt -subj /CN=authority
$new -keyout server.key -out server.crt -subj /CN=server -CA ca.crt -CAkey ca.key \\
  -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:${OUTSIDE},DNS:releases.test`;

const SERVE = `set -e
ip link set lo up
ip link add switch address 02:00:00:00:00:01 type bridge
ip address add ${OUTSIDE}/24 dev switch
ip link set switch up
exec "$1" run -A --no-check --no-config "$2" "$PWD" ${OUTSIDE}`;

async function listening(pid: number, ports: readonly number[]): Promise<void> {
  await until("the servers outside", async () => {
    const { stdout } = await capture(["nsenter", "-t", String(pid), "-n", "ss", "-ltn"]);
    return ports.every((port) => stdout.includes(`${OUTSIDE}:${port} `));
  });
}

/** The machines' network and its servers, in a network namespace that ends with this process. */
export class Outside implements AsyncDisposable {
  readonly #child: Deno.ChildProcess;
  readonly #servers: Deno.ChildProcess[] = [];

  private constructor(readonly folder: string, child: Deno.ChildProcess) {
    this.#child = child;
  }

  /** Serves `folder`/releases with a certificate of the authority `folder`/ca.crt. */
  static async start(folder: string): Promise<Outside> {
    await must(["sh", "-c", PREPARE], { cwd: folder });
    const child = new Deno.Command("setpriv", {
      args: [
        ...["--pdeathsig", "KILL", "unshare", "--net"],
        ...["sh", "-c", SERVE, "sh", Deno.execPath(), at("./outside_servers.ts")],
      ],
      cwd: folder,
      stdin: "null",
      stdout: "null",
    }).spawn();
    await listening(child.pid, [443, 3128]);
    return new Outside(folder, child);
  }

  get pid(): number {
    return this.#child.pid;
  }

  /** Runs curl as a client outside of the cluster. */
  curl(...args: string[]): Promise<string> {
    const curl = ["curl", "-fsS", "--noproxy", "*", "--max-time", "5", ...args];
    return must(["nsenter", "-t", String(this.pid), "-n", ...curl]);
  }

  /** Runs a Deno script as a further server, and waits until it listens on `port`. */
  async serve(port: number, script: URL, args: readonly string[]): Promise<void> {
    const command = new Deno.Command("setpriv", {
      args: [
        ...["--pdeathsig", "KILL", "nsenter", "-t", String(this.pid), "-n", Deno.execPath()],
        ...["run", "-A", "--no-check", "--no-config", script.pathname, ...args],
      ],
      stdin: "null",
      stdout: "null",
    });
    this.#servers.push(command.spawn());
    await listening(this.pid, [port]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of [this.#child, ...this.#servers]) {
      child.kill("SIGKILL");
      await child.status;
    }
  }
}
