/**
 * The token service for a lab's registry. Run it on a lab host:
 *
 *     deno run -A token_server.ts FOLDER PORT
 *
 * It signs tokens with `key.pem` and `cert.pem` from FOLDER, and rereads `account.json` on every
 * request. Like Docker Hub, it rejects a wrong password, and gives anonymous clients a token that
 * grants no access.
 */
import { sign, X509Certificate } from "node:crypto";

/** The content of `account.json`. */
export interface TokenAccount {
  readonly user: string;
  readonly password: string;
  readonly lifeSeconds: number;
}

/** docker-registry still accepts a token for this long after the token has expired. */
const LEEWAY_SECONDS = 60;

const bytesOf = (text: string) => new TextEncoder().encode(text);
const encoded = (bytes: Uint8Array) =>
  new Uint8Array(bytes).toBase64({ alphabet: "base64url", omitPadding: true });

function answer(folder: string, { method, url, headers }: Request): Response {
  // Some clients first try an OAuth POST request. A 404 makes them fall back to GET.
  if (method !== "GET") return new Response(null, { status: 404 });
  const read = (name: string) => Deno.readTextFileSync(`${folder}/${name}`);
  const { user, password, lifeSeconds } = JSON.parse(read("account.json")) as TokenAccount;
  const given = headers.get("authorization");
  if (given !== null && given !== `Basic ${bytesOf(`${user}:${password}`).toBase64()}`) {
    return Response.json({ details: "incorrect username or password" }, { status: 401 });
  }
  const scopes = new URL(url).searchParams.getAll("scope").flatMap((text) => text.split(" "));
  const access = (given === null ? [] : scopes).map((scope) => {
    const [type, name, actions = ""] = scope.split(":");
    return { type, name, actions: actions.split(",") };
  });
  const now = Math.ceil(Date.now() / 1000);
  const certificate = new Uint8Array(new X509Certificate(read("cert.pem")).raw).toBase64();
  const signed = [
    { typ: "JWT", alg: "RS256", x5c: [certificate] },
    { iss: "lab", aud: "lab", sub: user, exp: now + lifeSeconds - LEEWAY_SECONDS, access },
  ].map((part) => encoded(bytesOf(JSON.stringify(part)))).join(".");
  const token = `${signed}.${encoded(sign("sha256", bytesOf(signed), read("key.pem")))}`;
  return Response.json({ token, expires_in: lifeSeconds });
}

if (import.meta.main) {
  const [folder = "", port] = Deno.args;
  Deno.serve({ port: Number(port) }, (request) => answer(folder, request));
}
