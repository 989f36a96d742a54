import { capture, must } from "../../../src/adapters/lab_hosts/process.ts";
import { until } from "../../support/until.ts";

/** An address for documentation (RFC 5737). The network has no way to any other. */
export const OUTSIDE = "192.0.2.1";
export const GIT_TOKEN = "secret-token";
export const GIT_URL = `http://${OUTSIDE}:4180/home.git`;

const at = (path: string) => new URL(path, import.meta.url).pathname;

/** Creates a private authority, the server's certificate, and an empty Git repository. */
const PREPARE = `set -e
new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
$new -keyout ca.key -out ca.crt -subj /CN=authority
$new -keyout server.key -out server.crt -subj /CN=server -CA ca.crt -CAkey ca.key \\
  -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:${OUTSIDE},DNS:releases.test
git init -q --bare -b main home.git
git init -q -b main work`;

const SERVE = `set -e
ip link set lo up
ip link add switch address 02:00:00:00:00:01 type bridge
ip address add ${OUTSIDE}/24 dev switch
ip link set switch up
run="$1 run -A --no-check --no-config"
setpriv --pdeathsig KILL $run "$2" "$PWD" ${OUTSIDE} 4180 ${GIT_TOKEN} &
exec $run "$3" "$PWD" ${OUTSIDE}`;

/** The machines' network and its servers, in a network namespace that ends with this process. */
export class Outside implements AsyncDisposable {
  readonly #child: Deno.ChildProcess;

  private constructor(readonly folder: string, child: Deno.ChildProcess) {
    this.#child = child;
  }

  /** Serves `folder`/releases with a certificate of the authority `folder`/ca.crt. */
  static async start(folder: string): Promise<Outside> {
    await must(["sh", "-c", PREPARE], { cwd: folder });
    const servers = [at("../../support/git_http.ts"), at("./outside_servers.ts")];
    const child = new Deno.Command("setpriv", {
      args: [
        ...["--pdeathsig", "KILL", "unshare", "--net"],
        ...["sh", "-c", SERVE, "sh", Deno.execPath(), ...servers],
      ],
      cwd: folder,
      stdin: "null",
      stdout: "null",
    }).spawn();
    await until("the servers outside", async () => {
      const { stdout } = await capture(["nsenter", "-t", String(child.pid), "-n", "ss", "-ltn"]);
      return [443, 3128, 4180].every((port) => stdout.includes(`${OUTSIDE}:${port} `));
    });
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

  /** Commits and pushes files. Those that end with `.sh` are executable. */
  async push(files: Readonly<Record<string, string>>): Promise<void> {
    const cwd = `${this.folder}/work`;
    for (const [path, text] of Object.entries(files)) {
      await Deno.mkdir(`${cwd}/${path}`.replace(/\/[^/]*$/, ""), { recursive: true });
      const mode = path.endsWith(".sh") ? 0o755 : 0o644;
      await Deno.writeTextFile(`${cwd}/${path}`, text, { mode });
    }
    const commit = "git -c user.name=t -c user.email=t@example.com commit -q -m change";
    await must(["sh", "-c", `git add -A && ${commit} && git push -q ../home.git main`], { cwd });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#child.status;
  }
}
