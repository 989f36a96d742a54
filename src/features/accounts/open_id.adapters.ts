import * as oauth from "oauth4webapi";
import { fetchOutside, type OutsideRequest } from "@/src/adapters/outgoing/fetch_outside.ts";
import { FleetError, messageOf, withCause } from "@/src/base/errors.ts";
import type { SignOn } from "@/src/model/access/sign_on.ts";

/** Secrets that {@link OpenIdProvider.begin} creates for {@link OpenIdProvider.finish}. */
export interface BegunLogin {
  readonly verifier: string;
  readonly nonce: string;
}

const TIMEOUT_MS = 10_000;
/** How long the provider's metadata is cached. */
const KNOWN_MS = 10 * 60_000;
const DEFAULT_SCOPES = ["openid", "profile", "email"];

/** Logs people in with OpenID Connect: the code flow with PKCE, state and nonce. */
export class OpenIdProvider {
  #known: { readonly server: oauth.AuthorizationServer; readonly untilMs: number } | undefined;

  /**
   * Begins a login. `url` is the provider's login page; {@link finish} needs `state` and `begun`.
   * @throws FleetError unavailable
   */
  async begin(
    signOn: SignOn,
    redirectUri: string,
  ): Promise<{ url: string; state: string; begun: BegunLogin }> {
    const { authorization_endpoint: endpoint } = await this.#server(signOn);
    if (endpoint === undefined) {
      throw new FleetError("unavailable", `${signOn.Name} has no page for logins`);
    }
    const begun = {
      verifier: oauth.generateRandomCodeVerifier(),
      nonce: oauth.generateRandomNonce(),
    };
    const state = oauth.generateRandomState();
    const url = new URL(endpoint);
    const parameters = {
      response_type: "code",
      client_id: signOn.ClientID,
      redirect_uri: redirectUri,
      scope: [...new Set([...DEFAULT_SCOPES, ...signOn.Scopes ?? []])].join(" "),
      state,
      nonce: begun.nonce,
      code_challenge: await oauth.calculatePKCECodeChallenge(begun.verifier),
      code_challenge_method: "S256",
    };
    for (const [name, value] of Object.entries(parameters)) url.searchParams.set(name, value);
    return { url: url.href, state, begun };
  }

  /**
   * Finishes a login and returns the provider's claims about the person. `query` is the query
   * string with which the provider sent the browser back.
   * @throws FleetError unauthorized, unavailable
   */
  async finish(
    signOn: SignOn,
    { redirectUri, state, begun, query }: {
      readonly redirectUri: string;
      readonly state: string;
      readonly begun: BegunLogin;
      readonly query: string;
    },
  ): Promise<Readonly<Record<string, unknown>>> {
    const server = await this.#server(signOn);
    const client = { client_id: signOn.ClientID };
    const options = requestOptions(signOn);
    try {
      const given = oauth.validateAuthResponse(server, client, new URLSearchParams(query), state);
      const response = await oauth.authorizationCodeGrantRequest(
        server,
        client,
        authOf(server, signOn.ClientSecret),
        given,
        redirectUri,
        begun.verifier,
        options,
      );
      const result = await oauth.processAuthorizationCodeResponse(server, client, response, {
        expectedNonce: begun.nonce,
        requireIdToken: true,
      });
      await oauth.validateApplicationLevelSignature(server, response, options);
      const claims = oauth.getValidatedIdTokenClaims(result)!;
      if (server.userinfo_endpoint === undefined) return claims;
      // Some providers omit the e-mail address and groups from the token, so ask the UserInfo
      // endpoint.
      const asked = await oauth.userInfoRequest(server, client, result.access_token, options);
      return {
        ...await oauth.processUserInfoResponse(server, client, claims.sub, asked),
        ...claims,
      };
    } catch (error) {
      throw new FleetError(
        "unauthorized",
        withCause(`${signOn.Name} did not confirm the login`, reasonOf(error)),
        { cause: error },
      );
    }
  }

  async #server(signOn: SignOn): Promise<oauth.AuthorizationServer> {
    const issuer = new URL(signOn.Issuer);
    const now = performance.now();
    if (this.#known && this.#known.untilMs > now && isSame(this.#known.server.issuer, issuer)) {
      return this.#known.server;
    }
    try {
      const response = await oauth.discoveryRequest(issuer, requestOptions(signOn));
      // Some providers write their issuer with a slash at the end, and others without. Use the
      // provider's own form, because it must exactly match the issuer in the provider's tokens.
      const server = await oauth.processDiscoveryResponse(
        await issuerIn(response, issuer),
        response,
      );
      this.#known = { server, untilMs: now + KNOWN_MS };
      return server;
    } catch (error) {
      throw new FleetError(
        "unavailable",
        withCause(
          `${signOn.Name} does not answer as an OpenID Connect provider at ${signOn.Issuer}`,
          error,
        ),
        { cause: error },
      );
    }
  }
}

/**
 * The issuer as the provider spells it, if that differs from `issuer` only by a trailing slash;
 * otherwise `issuer`.
 */
async function issuerIn(response: Response, issuer: URL): Promise<URL> {
  const body = await response.clone().json().catch(() => ({})) as { issuer?: unknown };
  const own = typeof body.issuer === "string" ? URL.parse(body.issuer) : null;
  return own && isSame(own.href, issuer) ? own : issuer;
}

const isSame = (text: string, { href }: URL): boolean =>
  text.replace(/\/$/, "") === href.replace(/\/$/, "");

function requestOptions({ Issuer }: SignOn) {
  return {
    // Allow http: for providers on this machine. All other issuers use https.
    [oauth.allowInsecureRequests]: Issuer.startsWith("http:"),
    [oauth.customFetch]: (url: string, init: object) => fetchOutside(url, init as OutsideRequest),
    signal: () => AbortSignal.timeout(TIMEOUT_MS),
  };
}

function authOf(
  { token_endpoint_auth_methods_supported: known }: oauth.AuthorizationServer,
  secret: string | undefined,
): oauth.ClientAuth {
  if (secret === undefined) return oauth.None();
  const isPost = known !== undefined && !known.includes("client_secret_basic") &&
    known.includes("client_secret_post");
  return isPost ? oauth.ClientSecretPost(secret) : basicAuth(secret);
}

/**
 * Encodes the client's id and secret as browsers encode forms (RFC 6749, 2.3.1). The library also
 * encodes `-`, `.` and `_`, which Google does not decode.
 */
function basicAuth(secret: string): oauth.ClientAuth {
  const encoded = (text: string) => new URLSearchParams({ "": text }).toString().slice(1);
  return (_server, { client_id: id }, _body, headers) => {
    headers.set("authorization", `Basic ${btoa(`${encoded(id)}:${encoded(secret)}`)}`);
  };
}

/** The provider's error description or error code; for any other error, its message. */
function reasonOf(error: unknown): string {
  if (error instanceof oauth.WWWAuthenticateChallengeError) {
    const [challenge] = error.cause;
    const { error: code, error_description: description } = challenge?.parameters ?? {};
    return challenge?.scheme === "basic" || code === "invalid_client"
      ? "it refuses the client id or secret, which an administrator corrects with fleet user sign-on set"
      : description ?? code ?? `it answers ${error.status}`;
  }
  if (
    error instanceof oauth.AuthorizationResponseError || error instanceof oauth.ResponseBodyError
  ) {
    return error.error_description ?? error.error;
  }
  return messageOf(error);
}
