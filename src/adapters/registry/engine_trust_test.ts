/** Reads from Debian's docker-registry with TLS, under each setting that an engine can have. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { needing } from "@/tests/support/needs.ts";
import { selfSigned } from "@/tests/support/self_signed.ts";
import { until } from "@/tests/support/until.ts";
import { messageOf } from "../../base/errors.ts";
import { isInsecureRegistry } from "./engine_trust.ts";
import { Upstream } from "./upstream.ts";

const { signal } = new AbortController();
const FOR_LOOPBACK = "subjectAltName=IP:127.0.0.1";
/** The answer of an empty registry. */
const REACHED = /answers with status 404/;

type Pair = ReturnType<typeof selfSigned>;

/** Without an extension, openssl before 3.2 makes a certificate of version 1. */
function signedBy(authority: Pair, folder: string, name: string, extension?: string): Pair {
  const own = selfSigned(folder, name, name);
  const request = execFileSync("openssl", [
    ...["req", "-new", "-key", own.keyFile, "-subj", `/CN=${name}`],
    ...extension ? ["-addext", extension] : [],
  ]);
  execFileSync("openssl", [
    ...["x509", "-req", "-CA", authority.certFile, "-CAkey", authority.keyFile],
    ...["-copy_extensions", "copy", "-out", own.certFile],
  ], { input: request, stdio: "pipe" });
  return { ...own, cert: Deno.readTextFileSync(own.certFile) };
}

function freePort(): number {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  return listener.addr.port;
}

/** Starts a registry. With `clientAuthority`, it demands a client certificate. */
async function startRegistry(folder: string, own: Pair, clientAuthority?: Pair) {
  const port = freePort();
  const registry = `127.0.0.1:${port}`;
  const clients = clientAuthority && { clientcas: [clientAuthority.certFile] };
  const config = {
    version: 0.1,
    storage: { inmemory: {} },
    http: { addr: registry, tls: { certificate: own.certFile, key: own.keyFile, ...clients } },
  };
  Deno.writeTextFileSync(`${folder}/${port}.yml`, JSON.stringify(config));
  const child = new Deno.Command("docker-registry", {
    args: ["serve", `${folder}/${port}.yml`],
    stdout: "null",
    stderr: "null",
  }).spawn();
  await until("the registry", async () => {
    (await Deno.connect({ hostname: "127.0.0.1", port })).close();
    return true;
  });
  const certsFolder = `${folder}/certs.d/${registry}`;
  Deno.mkdirSync(certsFolder, { recursive: true });
  const upstream = new Upstream(undefined, undefined, `${folder}/certs.d`);
  return {
    install: (file: string, text: string) => Deno.writeTextFileSync(`${certsFolder}/${file}`, text),
    ask: ({ isInsecure = false } = {}) =>
      upstream.tags({ registry, name: "app", isInsecure }, () => true, signal)
        .then(String, messageOf),
    async [Symbol.asyncDispose]() {
      child.kill("SIGKILL");
      await child.status;
    },
  };
}

needing("openssl", "docker-registry").test(
  "fleet trusts a registry as the engine does",
  async (t) => {
    using cleanup = new DisposableStack();
    const folder = Deno.makeTempDirSync();
    cleanup.defer(() => Deno.removeSync(folder, { recursive: true }));
    const authority = selfSigned(folder, "authority", "home");
    const stranger = selfSigned(folder, "stranger", "home");
    const server = signedBy(authority, folder, "server", FOR_LOOPBACK);

    await t.step("any certificate counts under insecure-registries, and only there", async () => {
      await using registry = await startRegistry(folder, stranger);
      assert.match(await registry.ask({ isInsecure: true }), REACHED);
      assert.match(await registry.ask(), /certificate/);
    });

    await t.step("a change of certs.d counts at the next request", async () => {
      await using registry = await startRegistry(folder, server);
      assert.match(await registry.ask(), /certificate/);
      registry.install("ca.crt", authority.cert);
      assert.match(await registry.ask(), REACHED);
      registry.install("ca.crt", stranger.cert);
      assert.match(await registry.ask(), /certificate/);
    });

    const clients = {
      "with extensions": signedBy(authority, folder, "new", "extendedKeyUsage=clientAuth"),
      "without extensions": signedBy(authority, folder, "old"),
    };
    for (const [kind, client] of Object.entries(clients)) {
      await t.step(`a client certificate ${kind} is shown, to the right server only`, async () => {
        await using registry = await startRegistry(folder, server, authority);
        registry.install("ca.crt", authority.cert);
        assert.match(await registry.ask(), /cannot be reached/);
        // The engine finds the right one among several.
        registry.install("a.cert", stranger.cert);
        registry.install("a.key", stranger.key);
        registry.install("client.cert", client.cert);
        registry.install("client.key", client.key);
        assert.match(await registry.ask(), REACHED);
        registry.install("ca.crt", stranger.cert);
        assert.match(await registry.ask(), /certificate/);
        assert.match(await registry.ask({ isInsecure: true }), REACHED);

        // The stranger has the authority's name, but another key.
        const forged = signedBy(stranger, folder, "forged", FOR_LOOPBACK);
        const misnamed = signedBy(authority, folder, "misnamed", "subjectAltName=DNS:nas");
        for (const wrong of [forged, misnamed]) {
          await using other = await startRegistry(folder, wrong, authority);
          other.install("ca.crt", authority.cert);
          other.install("client.cert", client.cert);
          other.install("client.key", client.key);
          assert.match(await other.ask(), /certificate/);
        }
      });
    }
  },
);

Deno.test("a registry is insecure by its name, or by a range that has its address", async () => {
  const inDns: Record<string, string[]> = {
    "nas.lan": ["10.0.0.5"],
    "forged.example": ["127.0.0.1"],
  };
  const names = {
    resolve: (host: string) => Promise.resolve(inDns[host] ?? []),
    hostsFile: () => Promise.resolve("127.0.1.1\tbox box.lan # forged.example\n10.1.1.1 far"),
  };
  const config = {
    InsecureRegistryCIDRs: ["127.0.0.0/8", "::1/128", "10.0.0.0/16"],
    IndexConfigs: { "listed:5000": { Secure: false }, "docker.io": { Secure: true } },
  };
  const insecure = [
    "listed:5000",
    "10.0.0.5:5000",
    "localhost",
    "[::1]:5000",
    "nas.lan",
    "box.lan:5",
  ];
  const secure = ["listed:5001", "docker.io", "10.1.0.5", "far:5000", "forged.example", "box:2378"];
  for (const registry of [...insecure, ...secure]) {
    const isInsecure = await isInsecureRegistry(config, registry, signal, names);
    assert.equal(isInsecure, insecure.includes(registry), registry);
  }
});
