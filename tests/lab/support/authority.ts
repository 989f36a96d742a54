import { createWebCertificate } from "@/src/adapters/crypto/web_certificate.ts";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { until } from "../../support/until.ts";

/** Runs Debian's pebble, an ACME certificate authority with its own name server, on a lab host. */
export class LabAuthority {
  /** The URL of the ACME directory. */
  readonly directory: string;
  /** Path of the certificate that clients of the authority's HTTPS server must trust. */
  readonly root: string;
  readonly #host: LabHost;
  readonly #folder: string;

  private constructor(host: LabHost) {
    this.#host = host;
    this.#folder = `${host.layout.folder}/authority`;
    this.directory = `https://${host.address}:14000/dir`;
    this.root = `${this.#folder}/cert.pem`;
  }

  static async start(host: LabHost): Promise<LabAuthority> {
    const authority = new LabAuthority(host);
    const folder = authority.#folder;
    await Deno.mkdir(folder, { recursive: true });
    const { certPem, keyPem } = createWebCertificate("authority", [host.address], Date.now());
    await Deno.writeTextFile(authority.root, certPem);
    await Deno.writeTextFile(`${folder}/key.pem`, keyPem);
    const pebble = {
      listenAddress: "0.0.0.0:14000",
      managementListenAddress: "0.0.0.0:15000",
      certificate: authority.root,
      privateKey: `${folder}/key.pem`,
      httpPort: 80,
      tlsPort: 443,
    };
    await Deno.writeTextFile(`${folder}/config.json`, JSON.stringify({ pebble }));
    await authority.#spawn(
      'exec pebble-challtestsrv -defaultIPv4 "" -defaultIPv6 "" -http01 "" -https01 "" -tlsalpn01 "" -management :8055',
    );
    await authority.#spawn(
      'PEBBLE_VA_NOSLEEP=1 exec pebble -config "$0/config.json" -dnsserver 127.0.0.1:8053',
    );
    await until(
      "the authority",
      async () => (await authority.#curl(authority.directory)).code === 0,
    );
    return authority;
  }

  /** Sets the IPv4 addresses that the name server returns for a host. */
  async setAddresses(host: string, addresses: readonly string[]): Promise<void> {
    await this.#ask("clear-a", { host: `${host}.` });
    if (addresses.length > 0) await this.#ask("add-a", { host: `${host}.`, addresses });
  }

  /** A script that the managers run to set and remove TXT records on the name server. */
  hook(): string {
    const server = `http://${this.#host.address}:8055`;
    return `#!/bin/sh\ncase "$1" in\nset) curl -fsS -d '{"host":"'"$2."'","value":"'"$3"'"}' ${server}/set-txt ;;\n` +
      `remove) curl -fsS -d '{"host":"'"$2."'"}' ${server}/clear-txt ;;\nesac\n`;
  }

  /**
   * The authority's root certificate as PEM. All certificates that it issues chain to this root.
   */
  async issuer(): Promise<string> {
    return (await this.#curl(`https://${this.#host.address}:15000/roots/0`)).stdout;
  }

  /** The number of certificates that the authority has signed. */
  async issued(): Promise<number> {
    const log = await Deno.readTextFile(`${this.#folder}/log`);
    return log.split("\n").filter((line) => /Issued certificate/.test(line)).length;
  }

  async #ask(what: string, body: unknown): Promise<void> {
    const url = `http://127.0.0.1:8055/${what}`;
    const { code, stderr } = await this.#curl(url, "-d", JSON.stringify(body));
    if (code !== 0) throw new Error(`${what}: ${stderr}`);
  }

  #curl(url: string, ...more: string[]) {
    return this.#host.exec(["curl", "-fsS", "--cacert", this.root, ...more, url]);
  }

  async #spawn(command: string): Promise<void> {
    const line = `${command} </dev/null >>"$0/log" 2>&1`;
    await this.#host.exec(["setsid", "-f", "/bin/sh", "-c", line, this.#folder]);
  }
}
