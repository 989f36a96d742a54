import { createHash } from "node:crypto";
import { must } from "@/src/adapters/lab_hosts/process.ts";

/** Runs a command on the server's host, which is either this machine or a lab host. */
type Run = (command: readonly string[]) => Promise<unknown>;

/** A Git server with one repository. It serves both HTTP (with token authentication) and SSH. */
export class GitServer {
  readonly folder: string;
  readonly token = "secret-token";
  readonly #run: Run;
  readonly #address: string;
  readonly #ports: { readonly http: number; readonly ssh: number };

  private constructor(
    folder: string,
    run: Run,
    address: string,
    ports: { http: number; ssh: number },
  ) {
    this.folder = folder;
    this.#run = run;
    this.#address = address;
    this.#ports = ports;
  }

  static async start(
    address = "127.0.0.1",
    run: Run = must,
    ports = { http: 4180, ssh: 4122 },
  ): Promise<GitServer> {
    const folder = await Deno.makeTempDir({ prefix: "git-server-" });
    await Deno.chmod(folder, 0o755);
    const server = new GitServer(folder, run, address, ports);
    await must(["git", "init", "-q", "--bare", "-b", "main", `${folder}/home.git`]);
    await must(["git", "init", "-q", "-b", "main", `${folder}/work`]);
    for (const name of ["host", "key"]) {
      await must(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", `${folder}/${name}`]);
    }
    await server.startSshd();
    const script = new URL("./git_http.ts", import.meta.url).pathname;
    const start = `nohup "$@" >${folder}/http.log 2>&1 & echo $! >${folder}/http.pid; ` +
      `for i in $(seq 200); do grep -q up ${folder}/http.log && exit 0; sleep 0.1; done; cat ${folder}/http.log; exit 1`;
    const args = [folder, address, String(ports.http), server.token];
    await run([
      "sh",
      "-c",
      start,
      "sh",
      Deno.execPath(),
      "run",
      "-A",
      "--no-check",
      script,
      ...args,
    ]);
    return server;
  }

  get http(): string {
    return `http://${this.#address}:${this.#ports.http}/home.git`;
  }

  get ssh(): string {
    return `ssh://root@${this.#address}:${this.#ports.ssh}${this.folder}/home.git`;
  }

  async startSshd(): Promise<void> {
    const settings = {
      ListenAddress: this.#address,
      Port: this.#ports.ssh,
      HostKey: `${this.folder}/host`,
      PidFile: `${this.folder}/ssh.pid`,
      AuthorizedKeysFile: `${this.folder}/key.pub`,
      StrictModes: "no",
      PermitRootLogin: "yes",
    };
    const options = Object.entries(settings).flatMap(([key, value]) => ["-o", `${key}=${value}`]);
    await this.#run(["mkdir", "-p", "/run/sshd"]);
    await this.#run(["/usr/sbin/sshd", "-f", "/dev/null", ...options]);
  }

  /** Restarts the SSH server with a new host key. */
  async changeHostKey(): Promise<void> {
    await must(["sh", "-c", `kill "$(cat ${this.folder}/ssh.pid)"; rm ${this.folder}/host*`]);
    await must(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", `${this.folder}/host`]);
    await this.startSshd();
  }

  /**
   * Commits and pushes files, and returns the commit's id. A file whose content is "" is deleted.
   */
  async push(files: Readonly<Record<string, string>>, branch = "main"): Promise<string> {
    const work = `${this.folder}/work`;
    const git = this.git.bind(this);
    for (const [path, text] of Object.entries(files)) {
      const folder = `${work}/${path}`.replace(/\/[^/]*$/, "");
      await Deno.mkdir(folder, { recursive: true });
      if (text === "") await Deno.remove(`${work}/${path}`);
      else await Deno.writeTextFile(`${work}/${path}`, text);
    }
    await git("add", "-A");
    await git("commit", "-q", "--allow-empty", "-m", "change");
    await git("push", "-q", `${this.folder}/home.git`, `HEAD:refs/heads/${branch}`);
    return (await git("rev-parse", "HEAD")).trim();
  }

  /** Runs git in the working copy from which `push` commits. */
  git(...args: string[]): Promise<string> {
    // Tests write pointers themselves, so the machine's LFS filter must not run.
    const settings = [
      "user.name=t",
      "user.email=t@example.com",
      "filter.lfs.process=",
      "filter.lfs.clean=",
      "filter.lfs.required=false",
    ];
    return must([
      "git",
      "-C",
      `${this.folder}/work`,
      ...settings.flatMap((one) => ["-c", one]),
      ...args,
    ]);
  }

  /** Makes `path` a submodule at `commit` in the next push. */
  async link(path: string, commit: string): Promise<void> {
    await Deno.mkdir(`${this.folder}/work/${path}`, { recursive: true });
    await this.git("update-index", "--add", "--cacheinfo", `160000,${commit},${path}`);
  }

  /** Pushes an annotated tag for the last commit. */
  async tag(name: string): Promise<void> {
    await this.git("tag", "-m", name, name);
    await this.git("push", "-q", `${this.folder}/home.git`, name);
  }

  /** Stores ASCII text in Git LFS, and returns its pointer. */
  async storeLarge(text: string): Promise<string> {
    const oid = createHash("sha256").update(text).digest("hex");
    await Deno.mkdir(`${this.folder}/lfs`, { recursive: true });
    await Deno.writeTextFile(`${this.folder}/lfs/${oid}`, text);
    return `version https://git-lfs.github.com/spec/v1\noid sha256:${oid}\nsize ${text.length}\n`;
  }

  async close(): Promise<void> {
    for (const name of ["http", "ssh"]) {
      await must(["sh", "-c", `kill "$(cat ${this.folder}/${name}.pid)" 2>/dev/null; true`]);
    }
    await Deno.remove(this.folder, { recursive: true });
  }
}
