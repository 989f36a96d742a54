import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { needing } from "@/tests/support/needs.ts";
import { selfSigned } from "@/tests/support/self_signed.ts";
import { messageFor } from "../core/message.ts";
import { testNews } from "../core/outbox.ts";
import type { ChannelSpec } from "../channel.model.ts";
import { greetingName } from "./mail.ts";
import { send } from "./send.ts";

const SERVER = fileURLToPath(import.meta.resolve("../../../../tests/support/mail_server.py"));
const MESSAGE = messageFor([{ ...testNews("1", 0), Subject: "büro", Text: "ä\n.\nb" }], "m1");
const LOGIN = { User: "ann", Token: "right" };

const spec = (port: number, more: Partial<ChannelSpec> = {}, scheme = "smtp"): ChannelSpec => ({
  Name: "mail",
  Kind: "email",
  URL: `${scheme}://127.0.0.1:${port}`,
  From: "fleet@a.test",
  To: "ann@a.test, bob@a.test",
  ...more,
});

/** Sends from a process whose machine trusts `authority`. A process reads its authorities once. */
async function sendTrusting(authority: string, specs: ChannelSpec[]): Promise<string[]> {
  const code = `
    (await import("${import.meta.resolve("../../../base/outgoing.ts")}")).trustMachineAuthorities();
    const { send } = await import("${import.meta.resolve("./send.ts")}");
    for (const spec of ${JSON.stringify(specs)}) {
      const refusal = await send(spec, ${JSON.stringify(MESSAGE)}, new AbortController().signal);
      console.log(refusal?.reason ?? "sent");
    }`;
  const { DENO_TLS_CA_STORE: _, ...rest } = Deno.env.toObject();
  const env = { ...rest, SSL_CERT_FILE: authority };
  const { stdout } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", code],
    env,
    clearEnv: true,
    stderr: "inherit",
  }).output();
  return new TextDecoder().decode(stdout).trim().split("\n");
}

/** The first line of the server has its ports, and each further line a mail. */
function mailServer(certFile: string, keyFile: string) {
  const server = spawn("/usr/bin/python3", [SERVER, certFile, keyFile], {
    stdio: ["ignore", "pipe", "ignore"],
  });
  const closed = once(server, "close");
  const lines = createInterface(server.stdout)[Symbol.asyncIterator]();
  const next = async () => JSON.parse((await lines.next()).value!);
  return { next, stop: () => (server.kill(), closed) };
}

needing("aiosmtpd", "openssl").test("mail reaches a real SMTP server", async (t) => {
  const cwd = Deno.makeTempDirSync();
  const certify = (name: string, more = "") => {
    const key = `-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key`;
    const line = `req -x509 ${key} -out ${name}.crt -subj /CN=${name}${more}`;
    execFileSync("openssl", line.split(" "), { cwd, stdio: "ignore" });
  };
  certify("ca");
  certify(
    "mail",
    " -CA ca.crt -CAkey ca.key -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE",
  );
  const { next, stop } = mailServer(`${cwd}/mail.crt`, `${cwd}/mail.key`);
  const mail = (given: ChannelSpec) => send(given, MESSAGE, new AbortController().signal);
  try {
    const [plain, starttls, wrapped] = await next();
    await t.step("a relay gets the text unchanged", async () => {
      assert.equal(await mail(spec(plain)), undefined);
      const { to, subject, text, greeting } = await next();
      assert.equal(greeting, greetingName(Deno.hostname(), "fleet@a.test"));
      assert.deepEqual([to, subject], [["ann@a.test", "bob@a.test"], "büro: Test message"]);
      assert.equal(text.replaceAll("\r", "").trim(), MESSAGE.text);
    });
    await t.step("a password needs TLS with a trusted certificate", async () => {
      assert.match((await mail(spec(plain, LOGIN)))!.reason, /refuses STARTTLS/);
      assert.match((await mail(spec(starttls, LOGIN)))!.reason, /not trusted/);
    });
    await t.step("a login works over STARTTLS and over TLS", async () => {
      const specs = [
        spec(starttls, LOGIN),
        spec(wrapped, LOGIN, "smtps"),
        spec(starttls, { ...LOGIN, Token: "wrong" }),
      ];
      assert.deepEqual(await sendTrusting(`${cwd}/ca.crt`, specs), [
        "sent",
        "sent",
        "the server refuses the user name or the password (SMTP 535)",
      ]);
      assert((await next()).loggedIn && (await next()).loggedIn);
    });
    await t.step("Microsoft 365's refusal of all passwords names the way out", async () => {
      const office = spec(starttls, { ...LOGIN, User: "office" });
      const [reason] = await sendTrusting(`${cwd}/ca.crt`, [office]);
      assert.match(reason!, /^Microsoft 365 refuses the password \(SMTP 535\).*allow SMTP AUTH/);
    });
    await t.step("a refused recipient is reported without its address", async () => {
      assert.deepEqual(await mail(spec(plain, { To: "ann@a.test,nobody@a.test" })), {
        reason: "the server refuses 1 of the recipients",
        isPartial: true,
      });
    });
  } finally {
    await stop();
    Deno.removeSync(cwd, { recursive: true });
  }
});

Deno.test("mail greets with a name that has a domain, and never as localhost", () => {
  assert.equal(greetingName("h1.example.org", "fleet@a.test"), "h1.example.org");
  for (const machine of ["h1", "localhost.localdomain", "10.0.0.1", "my_box.lan"]) {
    assert.equal(greetingName(machine, "fleet@büro.test"), "xn--bro-hoa.test");
  }
  assert.equal(greetingName("h1", "root@localhost"), "h1");
});

needing("aiosmtpd", "openssl").test("an installed self-signed certificate is trusted", async () => {
  const folder = Deno.makeTempDirSync();
  const own = selfSigned(folder, "own", "127.0.0.1");
  const twin = selfSigned(folder, "twin", "127.0.0.1");
  const { next, stop } = mailServer(own.certFile, own.keyFile);
  await using ntfy = Deno.serve(
    { hostname: "127.0.0.1", port: 0, cert: own.cert, key: own.key, onListen() {} },
    ({ headers }) => new Response(null, { status: headers.has("authorization") ? 200 : 401 }),
  );
  try {
    const [, starttls, wrapped] = await next();
    const specs: ChannelSpec[] = [
      spec(starttls, LOGIN),
      spec(wrapped, LOGIN, "smtps"),
      { Name: "n", Kind: "ntfy", URL: `https://ann:pw@127.0.0.1:${ntfy.addr.port}/topic` },
    ];
    const [known, unknown] = await Promise.all([
      sendTrusting(own.certFile, specs),
      sendTrusting(twin.certFile, [...specs, ...specs]),
    ]);
    assert.deepEqual(known, ["sent", "sent", "sent"]);
    assert.deepEqual(unknown.map((reason) => /not trusted/.test(reason)), Array(6).fill(true));
  } finally {
    await stop();
    Deno.removeSync(folder, { recursive: true });
  }
});
