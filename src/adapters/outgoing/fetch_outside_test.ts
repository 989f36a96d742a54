import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { needing } from "@/tests/support/needs.ts";
import { selfSigned } from "@/tests/support/self_signed.ts";
import { messageOf } from "../../base/errors.ts";
import { fetchOutside } from "./fetch_outside.ts";
import { installedTrust } from "./self_signed.ts";

const MIB = 1024 * 1024;

needing("openssl").test("a self-signed certificate is trusted once it is known", async (t) => {
  const folder = Deno.makeTempDirSync();
  const seen: string[] = [];
  let sentBytes = 0;
  const serve = ({ cert, key }: { cert: string; key: string }) =>
    Deno.serve({ hostname: "127.0.0.1", port: 0, cert, key, onListen() {} }, async (request) => {
      const { pathname, searchParams } = new URL(request.url);
      const said = `${request.method} ${request.headers.get("authorization")} ${await request
        .text()}`;
      seen.push(said);
      if (pathname === "/empty") return new Response(null, { status: 204 });
      if (pathname === "/go") return Response.redirect(searchParams.get("to") ?? request.url, 307);
      if (pathname !== "/large") return new Response(said, { headers: { "x-said": "yes" } });
      return new Response(
        new ReadableStream({
          pull(stream) {
            stream.enqueue(new Uint8Array(MIB));
            if ((sentBytes += MIB) === 64 * MIB) stream.close();
          },
        }),
      );
    });
  const own = selfSigned(folder, "own", "localhost");
  const twin = selfSigned(folder, "twin", "localhost");
  const byAddress = selfSigned(folder, "ip", "nas", "-addext", "subjectAltName=IP:127.0.0.1");
  const servers = [serve(own), serve(twin), serve(byAddress)] as const;
  const [url, twinUrl] = servers.map(({ addr }) => `https://localhost:${addr.port}`);
  const addressUrl = `https://127.0.0.1:${servers[2].addr.port}`;
  const authorities = [own.cert + byAddress.cert];
  const post = { method: "POST", body: "ä", headers: { authorization: "token" }, authorities };
  const text = (...args: Parameters<typeof fetchOutside>) =>
    fetchOutside(...args).then((answer) => answer.text(), messageOf);
  try {
    await t.step("a request and its answer arrive whole", async () => {
      const answer = await fetchOutside(url!, post);
      assert.deepEqual([await answer.text(), answer.headers.get("x-said")], [
        "POST token ä",
        "yes",
      ]);
      assert.equal(await text(addressUrl, { authorities }), "GET null ");
      assert.equal((await fetchOutside(`${url}/empty`, post)).status, 204);
      assert.equal(await text(url!, { method: "HEAD", authorities }), "");
    });
    await t.step("an unknown certificate, or one for another name, gets no request", async () => {
      seen.length = 0;
      // Twice, because a second connection could resume the session of the first.
      for (
        const wrong of [twinUrl!, url!.replace("localhost", "127.0.0.1")].flatMap((x) => [x, x])
      ) {
        assert.match(await text(wrong, post), /certificate/);
      }
      assert.match(await text(url!), /self-signed.*install it on this machine.*localhost/);
      assert.deepEqual(seen, []);
    });
    await t.step("a redirect takes no token to another server", async () => {
      assert.equal(await text(`${url}/go?to=${url}`, post), "POST token ä");
      assert.equal(await text(`${url}/go?to=${addressUrl}`, post), "POST null ä");
      assert.match(await text(`${url}/go`, post), /redirects/);
      const kept = await fetchOutside(`${url}/go`, { ...post, redirect: "manual" });
      await kept.body?.cancel();
      assert.equal(kept.status, 307);
    });
    await t.step("a download waits for its reader", async () => {
      const { body } = await fetchOutside(`${url}/large`, { authorities });
      for (let i = 0; i < 3; i++) await text(url!, post);
      assert(sentBytes < 32 * MIB, `${sentBytes}`);
      let bytes = 0;
      for await (const piece of body!) bytes += piece.length;
      assert.equal(bytes, 64 * MIB);
    });
    await t.step("an expired certificate, or one of version 1, does not count", async () => {
      assert(await installedTrust("localhost", [own.cert]));
      assert.equal(
        await installedTrust("localhost", [own.cert], Date.now() + 40 * 86_400_000),
        undefined,
      );
      const old = execFileSync("sh", [
        "-c",
        "openssl req -new -key own.key -subj /CN=localhost | openssl x509 -req -signkey own.key",
      ], { cwd: folder, stdio: "pipe" }).toString();
      const said = execFileSync("openssl", ["x509", "-text"], { input: old }).toString();
      // From 3.2 on, openssl makes only version 3.
      assert.equal(
        await installedTrust("localhost", [old]) === undefined,
        said.includes("Version: 1"),
      );
    });
  } finally {
    await Promise.all(servers.map((server) => server.shutdown()));
    Deno.removeSync(folder, { recursive: true });
  }
});
