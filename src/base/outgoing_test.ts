import assert from "node:assert/strict";
import { createWebCertificate } from "../adapters/crypto/web_certificate.ts";
import { proxyVariables } from "./outgoing.ts";

const at = (path: string) => JSON.stringify(import.meta.resolve(path));

/** Fetches `url` in a new process, because Deno reads its store of authorities only once. */
async function fetched(url: string, env: Readonly<Record<string, string>>): Promise<string> {
  const program = `const { trustMachineAuthorities } = await import(${at("./outgoing.ts")});
const { messageOf } = await import(${at("./errors.ts")});
if (trustMachineAuthorities()) console.log("unreadable");
console.log(await fetch(${JSON.stringify(url)}).then((answer) => answer.text(), messageOf));`;
  return await printed(program, env);
}

async function printed(program: string, env: Readonly<Record<string, string>>): Promise<string> {
  const { stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", "--no-config", "--quiet", program],
    env,
    clearEnv: true,
  }).output();
  return new TextDecoder().decode(stdout).trim() + new TextDecoder().decode(stderr);
}

Deno.test("the machine's authorities are trusted, and a failed request names its cause", async () => {
  const { certPem: cert, keyPem: key } = createWebCertificate("test", ["127.0.0.1"], Date.now());
  const file = await Deno.makeTempFile();
  const options = { hostname: "127.0.0.1", port: 0, cert, key, onListen: () => {} };
  const server = Deno.serve(options, () => new Response("hello"));
  const url = `https://127.0.0.1:${server.addr.port}/?token=secret`;
  try {
    await Deno.writeTextFile(file, cert);
    const refused = "invalid peer certificate: UnknownIssuer";
    assert.equal(await fetched(url, { SSL_CERT_FILE: file }), "hello");
    assert.equal(
      await fetched(url, { SSL_CERT_FILE: file, DENO_TLS_CA_STORE: "mozilla" }),
      refused,
    );
    assert.equal(await fetched(url, { SSL_CERT_FILE: `${file}.none` }), `unreadable\n${refused}`);
  } finally {
    await server.shutdown();
    await Deno.remove(file);
  }
  assert.match(await fetched(url, {}), /^tcp connect error: Connection refused/m);
});

Deno.test("a proxy is set in both spellings, and loopback addresses go past it", () => {
  const of = (variables: Record<string, string>) => proxyVariables((name) => variables[name]);
  assert.deepEqual(of({ NO_PROXY: "a" }), {});
  const direct = ".lan,localhost,127.0.0.1,::1";
  assert.deepEqual(of({ HTTP_PROXY: "http://p:1", no_proxy: ".lan, localhost" }), {
    ...{ HTTP_PROXY: "http://p:1", http_proxy: "http://p:1" },
    ...{ NO_PROXY: direct, no_proxy: direct },
  });
  assert.equal(of({ https_proxy: "http://p:1", NO_PROXY: "*" })["no_proxy"], "*");
});

Deno.test("requests reach a unix socket whatever the proxy variables say", async () => {
  const folder = await Deno.makeTempDir();
  const path = `${folder}/socket`;
  const server = Deno.serve({ path, onListen: () => {} }, () => new Response("socket"));
  const tcp = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    () => new Response("tcp"),
  );
  const url = `http://127.0.0.1:${tcp.addr.port}`;
  const program = `const { unixHttpClient } = await import(${at("./outgoing.ts")});
const client = unixHttpClient(${JSON.stringify(path)});
const answer = await fetch("${url}", { client });
console.log(await answer.text(), Deno.env.get("NO_PROXY") ?? Deno.env.get("no_proxy"));`;
  try {
    for (const name of ["NO_PROXY", "no_proxy"]) {
      for (const direct of ["127.0.0.1", "*", "other"]) {
        assert.equal(
          await printed(program, { HTTP_PROXY: url, [name]: direct }),
          `socket ${direct}`,
        );
      }
    }
  } finally {
    await Promise.all([server.shutdown(), tcp.shutdown()]);
    await Deno.remove(folder, { recursive: true });
  }
});
