/** A local OpenID Connect provider that logs users in without prompting them. */
export interface OpenIdServer extends AsyncDisposable {
  readonly issuer: string;
  /** The claims of the person who logs in next. */
  claims: Record<string, unknown>;
  /**
   * What to forge in the next login: claims altered after signing, a wrong key, a wrong nonce, or
   * another person's details. Empty for a valid login.
   */
  forge: "" | "claims" | "key" | "nonce" | "person";
}

const CLIENT = { id: "17-fleet_a.apps.example.com", secret: "provider secret" };
export const OPEN_ID_CLIENT = CLIENT;

export async function openIdServer(): Promise<OpenIdServer> {
  const [keys, others] = await Promise.all([newKeys(), newKeys()]);
  const codes = new Map<string, URLSearchParams>();
  const self = {
    claims: { sub: "1" } as Record<string, unknown>,
    forge: "" as OpenIdServer["forge"],
  };
  let issuer = "";

  const idToken = async (nonce: string) => {
    const now = Math.floor(Date.now() / 1000);
    const claims = {
      iss: issuer,
      aud: CLIENT.id,
      iat: now,
      exp: now + 300,
      nonce: self.forge === "nonce" ? "another" : nonce,
      sub: self.claims["sub"],
    };
    const head = encode({ alg: "ES256", kid: "1" });
    const signed = `${head}.${encode(claims)}`;
    const key = self.forge === "key" ? others.privateKey : keys.privateKey;
    const signature = await crypto.subtle.sign(
      { name: "ECDSA", hash: "SHA-256" },
      key,
      new TextEncoder().encode(signed),
    );
    const shown = self.forge === "claims"
      ? `${head}.${encode({ ...claims, sub: "administrator" })}`
      : signed;
    return `${shown}.${url(new Uint8Array(signature))}`;
  };

  const server = Deno.serve(
    { port: 0, hostname: "127.0.0.1", onListen: () => {} },
    async (request) => {
      const { pathname, searchParams: query } = new URL(request.url);
      switch (pathname) {
        case "/.well-known/openid-configuration":
          return Response.json({
            issuer,
            authorization_endpoint: `${issuer}/authorize`,
            token_endpoint: `${issuer}/token`,
            userinfo_endpoint: `${issuer}/userinfo`,
            jwks_uri: `${issuer}/keys`,
            response_types_supported: ["code"],
            subject_types_supported: ["public"],
            id_token_signing_alg_values_supported: ["ES256"],
            code_challenge_methods_supported: ["S256"],
          });
        case "/keys": {
          const { kty, crv, x, y } = await crypto.subtle.exportKey("jwk", keys.publicKey);
          return Response.json({ keys: [{ kty, crv, x, y, kid: "1", alg: "ES256", use: "sig" }] });
        }
        // Only this route returns all of the person's claims. As with some real providers, the ID
        // token identifies the person only by `sub`.
        case "/userinfo":
          return request.headers.get("authorization") === "Bearer access"
            ? Response.json(self.forge === "person" ? { ...self.claims, sub: "x" } : self.claims)
            : new Response(null, { status: 401 });
        case "/authorize": {
          const code = crypto.randomUUID();
          codes.set(code, query);
          const back = new URL(query.get("redirect_uri")!);
          back.searchParams.set("code", code);
          back.searchParams.set("state", query.get("state")!);
          return new Response(null, { status: 302, headers: { location: back.href } });
        }
        case "/token": {
          const form = new URLSearchParams(await request.text());
          const asked = codes.get(form.get("code") ?? "");
          codes.delete(form.get("code") ?? "");
          const verifier = new TextEncoder().encode(form.get("code_verifier") ?? "");
          const challenge = url(new Uint8Array(await crypto.subtle.digest("SHA-256", verifier)));
          // Like Google, this provider does not decode the client id.
          const login = `Basic ${btoa(`${CLIENT.id}:${CLIENT.secret.replace(" ", "+")}`)}`;
          if (request.headers.get("authorization") !== login) {
            const headers = { "www-authenticate": 'Basic realm="id"' };
            return Response.json({ error: "invalid_client" }, { status: 401, headers });
          }
          const isRight = asked?.get("code_challenge") === challenge &&
            asked.get("redirect_uri") === form.get("redirect_uri");
          if (!isRight) return Response.json({ error: "invalid_grant" }, { status: 400 });
          return Response.json({
            access_token: "access",
            token_type: "Bearer",
            id_token: await idToken(asked.get("nonce")!),
          });
        }
      }
      return new Response(null, { status: 404 });
    },
  );
  issuer = `http://127.0.0.1:${server.addr.port}`;
  return Object.assign(self, {
    issuer,
    [Symbol.asyncDispose]: async () => await server.shutdown(),
  });
}

const newKeys = () =>
  crypto.subtle.generateKey({ name: "ECDSA", namedCurve: "P-256" }, true, ["sign", "verify"]);
const url = (bytes: Uint8Array) => bytes.toBase64({ alphabet: "base64url", omitPadding: true });
const encode = (value: unknown) => url(new TextEncoder().encode(JSON.stringify(value)));
